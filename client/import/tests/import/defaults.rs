//! The values that a CIB does not write, and the precedence among those that it does.

use super::*;

#[test]
fn action_without_a_time_limit_has_that_of_pacemaker() {
    let operations =
        "<operations><op name='start' timeout='90' enabled='false'/><op name='stop' timeout='2min'/></operations>";
    let import = cluster(&primitive("a", operations), "");
    let times = ["start_timeout", "monitor_timeout", "stop_timeout", "loss_timeout"]
        .map(|name| key(&import, &format!("a.{name}")));
    assert_eq!(times, [r#""90s""#, r#""20s""#, r#""120s""#, r#""120s""#]);
    for name in
        ["stonith-enabled", "no-quorum-policy", "start-failure-is-fatal", "resource-stickiness", "timeout", "monitor"]
    {
        assert!(text(&import, "report.txt").contains(&format!(" default {name}: ")), "{name}");
    }
}

#[test]
fn probe_has_the_time_limit_of_the_monitor() {
    let operations =
        "<operations><op name='monitor' interval='0'/><op name='monitor' interval='9' timeout='5'/></operations>";
    let defaults = format!("<op_defaults>{}</op_defaults>", set("meta_attributes", "timeout=600"));
    assert_eq!(key(&cluster(&primitive("a", operations), &defaults), "a.monitor_timeout"), r#""5s""#);
}

#[test]
fn present_name_of_a_property_wins_if_pacemaker_knows_it() {
    for (pairs, expected) in [
        ("stonith-enabled=false fencing-enabled=true", "required"),
        ("stonith-enabled=true fencing-enabled=false dc-version=3.0.2-abc", "none"),
        ("fencing-enabled=false dc-version=2.1.5-abc", "required"),
    ] {
        let import = cluster(&primitive("a", ""), &properties(pairs));
        assert_eq!((key(&import, "a.fencing"), refusals(&import)), (format!("{expected:?}"), vec![]), "{pairs}");
    }
}

#[test]
fn last_of_equal_sets_wins_and_templates_compete_by_score() {
    let parameters = |value| set("instance_attributes", &format!("x={value}"));
    let scored = parameters("template").replacen('>', " score='1'>", 1);
    let resources = format!(
        "<template id='t' class='ocf' provider='heartbeat' type='Dummy'>{scored}</template>
        <primitive id='a' template='t'>{}</primitive>{}",
        parameters("own"),
        primitive("b", &(parameters("first") + &parameters("last")))
    );
    let import = cluster(&resources, "");
    assert_eq!(
        ["a", "b"].map(|name| key(&import, &format!("{name}.ocf.parameters.x"))),
        [r#""template""#, r#""last""#]
    );
}

#[test]
fn monitor_of_a_resource_replaces_that_of_its_template_for_replicas() {
    let resources = "<template id='t' class='ocf' provider='heartbeat' type='Dummy'>
        <operations><op name='monitor' interval='5' role='Unpromoted'/></operations></template>
        <primitive id='a' template='t'><operations><op name='monitor' interval='30'/></operations></primitive>";
    assert_eq!(key(&cluster(resources, ""), "a.health.interval"), r#""30s""#);
}

#[test]
fn defaults_can_select_agents_and_operations() {
    let defaults =
        "<op_defaults><meta_attributes><rule score='0'><rsc_expression type='Dummy'/><op_expression name='stop'/>
        </rule><nvpair name='timeout' value='77'/></meta_attributes></op_defaults>";
    let import = cluster(&(primitive("a", "") + &primitive("b", "").replace("Dummy", "nginx")), defaults);
    assert_eq!(refusals(&import), [""; 0]);
    let times = ["a.stop_timeout", "a.start_timeout", "b.stop_timeout"].map(|path| key(&import, path));
    assert_eq!(times, [r#""77s""#, r#""20s""#, r#""20s""#]);
    let timed =
        defaults.replace("<op_expression name='stop'/>", "<date_expression operation='gt' start='2020-01-01'/>");
    assert_eq!(inactive(&cluster(&primitive("a", ""), &timed)), ["a"]);
}

#[test]
fn failures_are_counted_and_forgotten_as_in_pacemaker() {
    for (is_fatal, meta, expected) in [
        (true, "migration-threshold=3", r#"{ tries = 2, window = "31536000s" }"#),
        (true, "failure-timeout=600", ""),
        (false, "migration-threshold=50 failure-timeout=600", r#"{ tries = 49, window = "600s" }"#),
        (false, "", "{ tries = 1000 }"),
    ] {
        let sections = properties(&format!("start-failure-is-fatal={is_fatal}"));
        assert_eq!(key(&cluster(&primitive("a", &set("meta_attributes", meta)), &sections), "a.restart"), expected);
    }
}

#[test]
fn service_that_is_left_out_or_would_stop_without_quorum_is_a_refusal() {
    for (meta, pairs) in [
        ("is-managed=false", ""),
        ("requires=nothing", ""),
        ("", "maintenance-mode=true"),
        ("", "no-quorum-policy=freeze"),
    ] {
        let import = cluster(&primitive("a", &set("meta_attributes", meta)), &properties(pairs));
        assert_eq!(refusals(&import).len(), 1, "{meta}{pairs}");
    }
}
