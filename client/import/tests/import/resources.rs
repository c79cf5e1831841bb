//! Primitives, groups, clones and what they inherit.

use super::*;

#[test]
fn mapped_names_do_not_collide() {
    let long = "x".repeat(70);
    let ids = ["A_b", "a_b", "a-b", "a-b-2", "__", &long, &format!("{long}y")];
    let import = cluster(&ids.map(|id| primitive(id, "")).concat(), "");
    assert_eq!(text(&import, "services.toml").parse::<Table>().unwrap()["services"].as_table().unwrap().len(), 7);
    for line in ["primitive[A_b]: renamed: service a-b-3", "taken primitive[a-b]: service a-b\n"] {
        assert!(text(&import, "report.txt").contains(line), "{line}");
    }
}

#[test]
fn resource_agent_sees_its_old_name_or_is_refused() {
    let resources =
        format!("{}{}<master id='m'>{}</master>", primitive("p_lun1", ""), primitive("a", ""), primitive("p_db", ""));
    let import = cluster(&resources, "");
    assert_eq!([key(&import, "p-lun1.resource_name"), key(&import, "a.resource_name")], [r#""p_lun1""#, ""]);
    assert_eq!(inactive(&import), ["p-db"]);
}

#[test]
fn parameter_with_the_old_name_of_a_node_is_refused() {
    let resource = |id, nodes| primitive(id, &set("instance_attributes", &format!("nodes={nodes}")));
    let resources = resource("a", "n2,DB_1")
        + &resource("b", "n2,DB_10")
        + &format!("<master id='m'>{}</master>", primitive("c", ""));
    let nodes = "<nodes><node id='1' uname='DB_1'/><node id='2' uname='n2'/></nodes>";
    let import = from_cib(format!("<configuration>{nodes}<resources>{resources}</resources></configuration>"));
    assert_eq!(inactive(&import.unwrap()), ["a", "c"]);
}

#[test]
fn depth_of_a_monitor_has_no_effect() {
    let op = format!("<op name='monitor' interval='10' depth='0'>{}</op>", set("instance_attributes", "depth=0"));
    let import = cluster(&primitive("a", &format!("<operations>{op}</operations>")), "");
    assert_eq!((refusals(&import), key(&import, "a.ocf.parameters")), (vec![], String::new()));
}

#[test]
fn only_monitor_cannot_be_disabled() {
    let resource = primitive("a", "<operations><op name='monitor' interval='10' enabled='false'/></operations>");
    assert_eq!(inactive(&cluster(&resource, "")), ["a"]);
}

#[test]
fn own_values_come_before_template_and_defaults() {
    let meta = |pairs| set("meta_attributes", pairs);
    let resources = format!(
        "<template id='t' class='ocf' provider='heartbeat' type='Dummy'>{}</template><primitive id='a' template='t'/>
        <primitive id='b' template='t'>{}<operations><op name='stop' timeout='90s'/></operations></primitive>{}",
        meta("migration-threshold=5"),
        meta("migration-threshold=2"),
        r#"<primitive id="c" class="lsb" type="cron"/>"#
    );
    let defaults = format!(
        "<rsc_defaults>{}</rsc_defaults><op_defaults>{}</op_defaults>",
        meta("migration-threshold=9"),
        meta("timeout=1500ms")
    );
    let import = cluster(&resources, &defaults);
    assert_eq!(refusals(&import), [""; 0]);
    assert_eq!(["a", "b", "c"].map(|name| key(&import, &format!("{name}.restart.tries"))), ["4", "1", "8"]);
    assert_eq!(["a.stop_timeout", "b.stop_timeout"].map(|path| key(&import, path)), [r#""1500ms""#, r#""90s""#]);
    assert_eq!(key(&import, "c.systemd"), r#""cron.service""#);
}

#[test]
fn default_that_a_clone_uses_is_reported_with_its_effect() {
    let defaults = format!("<rsc_defaults>{}</rsc_defaults>", set("meta_attributes", "promoted-max=2"));
    let import = cluster(&format!("<master id='m'>{}</master>{}", primitive("a", ""), primitive("b", "")), &defaults);
    assert_eq!(key(&import, "a.promoted.count"), "2");
    assert!(text(&import, "report.txt").contains("promoted-max: promoted.count"), "{}", text(&import, "report.txt"));
}

#[test]
fn refused_or_stopped_member_is_commented_out_with_its_successors() {
    for content in [
        set("meta_attributes", "target-role=Stopped"),
        set("meta_attributes", "odd=1") + &set("instance_attributes", "text=a&#10;b&#13;[x]"),
        "<instance_attributes><rule/><nvpair name='a' value='b'/></instance_attributes>".to_owned(),
        "<instance_attributes id-ref='missing'/>".to_owned(),
        set("instance_attributes", "a=#default"),
        "<operations><op name='stop'><meta_attributes/><meta_attributes/></op></operations>".to_owned(),
        "<operations><op name='start' timeout='PT1M'/></operations>".to_owned(),
        "<operations><op name='monitor' interval='5' on-fail='block'/></operations>".to_owned(),
    ] {
        let members = [primitive("a", ""), primitive("b", &content), primitive("c", "")].concat();
        let import = cluster(&format!("<group id='g'>{members}</group>"), "");
        assert_eq!(inactive(&import), ["b", "c"], "{content}");
        assert_eq!(key(&import, "b") + &key(&import, "c"), "");
    }
}

#[test]
fn clones_become_instances() {
    let clone = |tag, pairs| {
        cluster(&format!("<{tag} id='c'>{}{}</{tag}>", set("meta_attributes", pairs), primitive("a", "")), "")
    };
    assert_eq!(key(&clone("clone", ""), "a.placement"), "{ every_member = true }");
    assert_eq!(key(&clone("clone", "clone-max=2"), "a.placement"), "{ instances = 2 }");
    assert_eq!(key(&clone("master", "master-max=2"), "a.promoted.count"), "2");
    for pairs in ["globally-unique=true", "clone-node-max=2", "clone-max=0", "notify=true", "odd=1"] {
        assert_eq!(inactive(&clone("clone", pairs)), ["a"], "{pairs}");
    }
}

#[test]
fn shared_unit_or_storage_is_refused() {
    let unit = |id| format!("<primitive id='{id}' class='systemd' type='web'/>");
    assert_eq!(inactive(&cluster(&(unit("a") + &unit("b")), "")), ["a", "b"]);
    let mount = |id| primitive(id, &set("instance_attributes", "device=/dev/sdb")).replace("Dummy", "Filesystem");
    assert_eq!(inactive(&cluster(&(mount("a") + &mount("b")), "")), ["a", "b"]);
    assert_eq!(inactive(&cluster(&format!("<clone id='c'>{}</clone>", mount("a")), "")), ["a"]);
    assert_eq!(inactive(&cluster(&format!("<group id='g'>{}{}</group>", mount("a"), mount("b")), "")), [""; 0]);
}

#[test]
fn set_with_the_highest_score_wins() {
    let scored = |score| {
        format!("<instance_attributes score='{score}'><nvpair name='x' value='{score}'/></instance_attributes>")
    };
    let import = cluster(&(primitive("a", &(scored(1) + &scored(2))) + &primitive("b", &scored(1))), "");
    assert_eq!(["a", "b"].map(|name| key(&import, &format!("{name}.ocf.parameters.x"))), [r#""2""#, r#""1""#]);
}

#[test]
fn high_threshold_does_not_delay_the_move_after_failed_starts() {
    for threshold in ["0", "5000", "INFINITY"] {
        let import = cluster(&primitive("a", &set("meta_attributes", &format!("migration-threshold={threshold}"))), "");
        assert_eq!((key(&import, "a.restart.tries"), refusals(&import)), (String::new(), vec![]));
    }
}

#[test]
fn password_among_options_is_a_secret() {
    let parameters = set("instance_attributes", "options=user=a,password=b erlang_cookie=c more=credentials=/etc/d");
    assert_eq!(
        key(&cluster(&primitive("a", &parameters), ""), "a.ocf.parameters"),
        r#"{ more = "credentials=/etc/d" }"#
    );
}

#[test]
fn roles_count_for_the_limit_of_services() {
    let clones =
        (0..501).map(|number| format!("<master id='m{number}'>{}</master>", primitive(&format!("a{number}"), "")));
    let import = cluster(&(primitive("first", "") + &clones.collect::<String>()), "");
    assert_eq!(text(&import, "services.toml").parse::<Table>().unwrap()["services"].as_table().unwrap().len(), 500);
}

#[test]
fn role_without_notifications_is_reported() {
    let clone = format!("<master id='c'>{}{}</master>", set("meta_attributes", "notify=false"), primitive("a", ""));
    assert!(text(&cluster(&clone, ""), "report.txt").contains("always notified"));
}

#[test]
fn started_member_overrides_a_default_and_conflicts_with_its_stopped_group() {
    let [started, stopped] = ["Started", "Stopped"].map(|role| set("meta_attributes", &format!("target-role={role}")));
    let group = |own: &str, member: &str| format!("<group id='g'>{own}{}</group>", primitive("a", member));
    let import = cluster(&group("", &started), &format!("<rsc_defaults>{stopped}</rsc_defaults>"));
    assert_eq!(inactive(&import), [""; 0]);
    for member in [started.as_str(), ""] {
        let import = cluster(&group(&stopped, member), "");
        assert_eq!((refusals(&import).len(), inactive(&import)), (1, vec!["a"]));
    }
}

#[test]
fn hint_for_a_node_attribute_has_the_name_that_its_agent_sees() {
    let attributes = set("instance_attributes", "p_db_master_IP=a lag-p_db=b p_ip_state=c");
    let resource = format!("<master id='m'>{}</master>{}", primitive("p_db", ""), primitive("p_ip", ""));
    let nodes = format!("<nodes><node id='1' uname='n1'>{attributes}</node></nodes>");
    let import =
        from_cib(format!("<cib><configuration>{nodes}<resources>{resource}</resources></configuration></cib>"));
    let report = text(import.as_ref().unwrap(), "report.txt");
    for name in ["p-db_master_IP", "lag-p-db", "p_ip_state"] {
        assert!(report.contains(&format!("`quorate attribute set {name} VALUE --node n1`")), "{report}");
    }
}

#[test]
fn primary_that_a_resource_agent_has_recorded_is_refused() {
    let import = cluster(&primitive("p_redis", ""), &properties("stonith-enabled=false p_redis_REPL_INFO=n1"));
    let refused = refusals(&import);
    assert!(matches!(refused[..], [part] if part.contains("p_redis_REPL_INFO")), "{refused:?}");
    let report = text(&import, "report.txt");
    assert!(report.contains("`quorate attribute set p_redis_REPL_INFO VALUE`"), "{report}");
}
