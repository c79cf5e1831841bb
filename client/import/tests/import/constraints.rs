//! Order, colocation and location.

use super::*;

/// Imports the primitives a, b and c, and the promotable clone p, with these constraints.
fn constrained(constraints: &str) -> Import {
    let resources = ["a", "b", "c"].map(|id| primitive(id, "")).concat();
    let master = format!("<master id='m'>{}</master>", primitive("p", ""));
    cluster(&(resources + &master), &format!("<constraints>{constraints}</constraints>"))
}

fn with(own: &str, other: &str) -> String {
    format!("<rsc_colocation rsc='{own}' with-rsc='{other}' score='INFINITY'/>")
}

#[test]
fn colocation_against_the_order_is_reversed() {
    let import = constrained(&(with("a", "b") + "<rsc_order first='a' then='b'/>"));
    assert_eq!(refusals(&import), [""; 0]);
    assert_eq!([key(&import, "a.placement.with"), key(&import, "b.placement.with")], ["", r#""a""#]);
}

#[test]
fn service_with_a_clone_can_avoid_only_its_role() {
    let avoid = |role| {
        constrained(
            &(with("a", "m")
                + &format!("<rsc_colocation rsc='a' with-rsc='m' with-rsc-role='{role}' score='-INFINITY'/>")),
        )
    };
    assert_eq!(key(&avoid("Promoted"), "a.placement.apart"), r#"["p:promoted"]"#);
    assert_ne!(refusals(&avoid("Started")), [""; 0]);
}

#[test]
fn second_colocation_extends_the_chain() {
    let import = constrained(&(with("a", "b") + &with("a", "c") + &with("b", "c")));
    assert_eq!(refusals(&import), [""; 0]);
    assert_eq!([key(&import, "a.placement.with"), key(&import, "b.placement.with")], [r#""b""#, r#""c""#]);
}

#[test]
fn sets_link_their_members() {
    let members = "<resource_set><resource_ref id='a'/><resource_ref id='b'/><resource_ref id='c'/></resource_set>";
    let import = constrained(&format!(
        "<rsc_order>{members}</rsc_order><rsc_colocation score='-INFINITY'>{members}</rsc_colocation>"
    ));
    assert_eq!([key(&import, "c.requires"), key(&import, "c.placement.apart")], [r#"["b"]"#, r#"["a", "b"]"#]);
}

#[test]
fn scores_become_a_list_of_nodes() {
    let import = constrained(
        "<rsc_location rsc='a' node='n3' score='10'/><rsc_location rsc='a' node='n1' score='INFINITY'/>
        <rsc_location rsc='a'><rule score='-INFINITY'><expression attribute='#uname' operation='eq' value='n1'/></rule></rsc_location>
        <rsc_location rsc='m' role='Master' node='n2' score='5'/>",
    );
    assert_eq!(key(&import, "a.placement"), r#"{ failback = true, only_preferred = true, preferred = ["n3", "n2"] }"#);
    assert_eq!(key(&import, "p.promoted.preferred"), r#"["n2"]"#);
}

#[test]
fn refused_constraint_comments_out_its_subject_and_dependents() {
    for constraint in [
        "<rsc_order first='missing' then='a'/>",
        "<rsc_order first='b' then='a'/>",
        "<rsc_order first='c' then='a' odd='1'/>",
        "<rsc_order first='c' first-action='promote' then='a' then-action='start'/>",
        "<rsc_colocation rsc='a' with-rsc='c' score='100'/>",
        "<rsc_colocation rsc='a' with-rsc='m' with-rsc-role='Slave' score='INFINITY'/>",
        "<rsc_location rsc='a'><rule score='-INFINITY'><expression attribute='pingd' operation='not_defined'/></rule></rsc_location>",
        "<rsc_ticket rsc='a' ticket='t'/>",
    ] {
        let import = constrained(&format!("<rsc_order first='a' then='b'/>{constraint}"));
        assert_eq!((refusals(&import).len(), inactive(&import)), (1, vec!["a", "b"]), "{constraint}");
    }
    assert_eq!(inactive(&constrained("<rsc_location rsc-pattern='.*' node='n1' score='-INFINITY'/>")).len(), 4);
}

fn location(id: &str, node: &str, score: &str) -> String {
    format!("<rsc_location rsc='{id}' node='{node}' score='{score}'/>")
}

#[test]
fn colocated_service_requires_the_end_of_its_partner() {
    let resources = format!("{}<group id='g'>{}{}</group>", primitive("a", ""), primitive("b", ""), primitive("c", ""));
    let import = cluster(&resources, &format!("<constraints>{}</constraints>", with("a", "g")));
    assert_eq!([key(&import, "a.placement.with"), key(&import, "a.requires")], [r#""b""#, r#"["c"]"#]);
}

#[test]
fn avoided_service_starts_first_unless_an_order_says_the_opposite() {
    let avoid = "<rsc_colocation rsc='a' with-rsc='b' score='-INFINITY'/>";
    let import = constrained(avoid);
    assert_eq!(key(&import, "a.after"), r#"["b"]"#);
    assert!(text(&import, "report.txt").contains("the service that starts first runs"));
    let import = constrained(&format!("{avoid}<rsc_order first='a' then='b'/>"));
    assert!(!text(&import, "services.toml").contains("after"));
}

#[test]
fn failback_needs_a_lead_over_the_stickiness_of_the_group() {
    let resources = format!("<group id='g'>{}{}</group>", primitive("a", ""), primitive("b", ""));
    let defaults = format!("<rsc_defaults>{}</rsc_defaults>", set("meta_attributes", "resource-stickiness=100"));
    for (first, second, expected) in [("200", "0", ""), ("400", "250", ""), ("400", "150", "true")] {
        let locations = location("g", "n1", first) + &location("g", "n2", second);
        let import = cluster(&resources, &format!("<constraints>{locations}</constraints>{defaults}"));
        assert_eq!(key(&import, "a.placement.failback"), expected, "{first} {second}");
    }
}

#[test]
fn case_of_a_node_name_is_ignored() {
    assert_eq!(key(&constrained(&location("a", "N1", "-INFINITY")), "a.placement.preferred"), r#"["n2", "n3"]"#);
}

#[test]
fn ban_of_a_follower_only_cancels_a_preference_of_its_partner() {
    let scores = location("a", "n1", "-INFINITY") + &location("b", "n1", "50");
    let import = constrained(&(scores + &with("a", "b")));
    assert_eq!([key(&import, "a.placement.preferred"), key(&import, "b.placement")], [r#"["n2", "n3"]"#, ""]);
}

#[test]
fn score_of_the_first_member_outweighs_that_of_its_group() {
    let resources = format!("<group id='g'>{}{}</group>", primitive("a", ""), primitive("b", ""));
    let scores = location("g", "n1", "-10") + &location("a", "n1", "20");
    let import = cluster(&resources, &format!("<constraints>{scores}</constraints>"));
    assert_eq!([key(&import, "a.placement.preferred"), key(&import, "b.placement.only_preferred")], [r#"["n1"]"#, ""]);
}

#[test]
fn rule_compares_versions() {
    let node = |(id, version)| {
        format!("<node id='{id}' uname='n{id}'>{}</node>", set("instance_attributes", &format!("v={version}")))
    };
    let nodes = [(1, "1.9"), (2, "1.10"), (3, "1.11")].map(node).concat();
    let rule =
        "<rule score='-INFINITY'><expression attribute='v' operation='lt' value='1.10.0' type='version'/></rule>";
    let import = from_cib(format!(
        "<cib><configuration><nodes>{nodes}</nodes><resources>{}</resources>
        <constraints><rsc_location rsc='a'>{rule}</rsc_location></constraints></configuration></cib>",
        primitive("a", "")
    ));
    assert_eq!(key(&import.unwrap(), "a.placement.preferred"), r#"["n2", "n3"]"#);
}

#[test]
fn stop_after_a_demotion_is_refused() {
    let order = "<rsc_order first='m' first-action='demote' then='a' then-action='stop' symmetrical='false'/>";
    assert_eq!(inactive(&constrained(order)), ["a", "p"]);
}

#[test]
fn order_for_one_direction_needs_a_colocation() {
    for order in
        ["<rsc_order first='b' then='a' symmetrical='false'/>", "<rsc_order first='a' then='b' first-action='stop'/>"]
    {
        assert!(inactive(&constrained(order)).contains(&"a"), "{order}");
        assert_eq!(refusals(&constrained(&(with("a", "b") + order))), [""; 0]);
    }
}

#[test]
fn optional_order_gives_way_to_a_clone_and_to_a_rival() {
    let order = |then| format!("<rsc_order first='a' then='{then}' kind='Optional'/>");
    let resources = format!("{}<clone id='proxy'>{}</clone>", primitive("a", ""), primitive("b", ""));
    let constraints = order("proxy") + &with("a", "proxy") + &location("a", "n2", "50");
    let import = cluster(&resources, &format!("<constraints>{constraints}</constraints>"));
    assert_eq!(refusals(&import), [""; 0]);
    assert_eq!(key(&import, "a.placement"), r#"{ failback = true, preferred = ["n2"], with = "b" }"#);
    let import = constrained(&(order("b") + "<rsc_colocation rsc='a' with-rsc='b' score='-INFINITY'/>"));
    assert_eq!([key(&import, "a.after"), key(&import, "b.after")], [r#"["b"]"#, ""]);
}

#[test]
fn reversed_colocation_keeps_the_bans_of_the_partner() {
    let import = constrained(&(with("a", "b") + "<rsc_order first='a' then='b'/>" + &location("b", "n1", "-INFINITY")));
    assert_eq!(key(&import, "a.placement"), r#"{ only_preferred = true, preferred = ["n2", "n3"] }"#);
}

#[test]
fn chain_that_would_take_nodes_from_a_service_is_refused() {
    let import = constrained(&(with("a", "b") + &with("a", "c") + &location("c", "n1", "-INFINITY")));
    assert_eq!(refusals(&import), ["rsc_colocation"]);
}

#[test]
fn scores_of_colocated_services_add_up() {
    let scores = location("a", "n1", "30") + &location("b", "n1", "30") + &location("b", "n2", "50");
    assert_eq!(key(&constrained(&(scores + &with("a", "b"))), "b.placement.preferred"), r#"["n1", "n2"]"#);
}

#[test]
fn score_of_a_clone_goes_to_the_service_that_it_follows() {
    let resources = format!("{}<clone id='c'>{}</clone>", primitive("a", ""), primitive("b", ""));
    let import =
        cluster(&resources, &format!("<constraints>{}{}</constraints>", with("c", "a"), location("c", "n2", "9")));
    assert_eq!(key(&import, "a.placement.preferred"), r#"["n2"]"#);
}

#[test]
fn interleaved_clone_runs_only_beside_the_one_that_it_starts_after() {
    let clone = |id, pairs| format!("<clone id='{id}s'>{}{}</clone>", set("meta_attributes", pairs), primitive(id, ""));
    let constraints =
        format!("<constraints><rsc_order first='as' then='bs'/>{}</constraints>", location("as", "n1", "-INFINITY"));
    let import = |pairs| cluster(&(clone("a", pairs) + &clone("b", "interleave=true")), &constraints);
    assert_eq!(key(&import(""), "b.placement.preferred"), r#"["n2", "n3"]"#);
    assert_eq!(key(&import("clone-max=2"), "b.placement.with"), r#""a""#);
}

#[test]
fn ends_of_sequential_sets_stand_for_them() {
    let sets = "<resource_set><resource_ref id='a'/></resource_set>
        <resource_set><resource_ref id='b'/><resource_ref id='c'/></resource_set>";
    let import = constrained(&format!("<rsc_colocation score='-INFINITY'>{sets}</rsc_colocation>"));
    assert_eq!(key(&import, "a.placement.apart"), r#"["c"]"#);
}

#[test]
fn preference_of_a_follower_goes_to_its_role() {
    let colocation = "<rsc_colocation rsc='a' with-rsc='m' with-rsc-role='Master' score='INFINITY'/>";
    assert_eq!(key(&constrained(&(location("a", "n3", "50") + colocation)), "p.promoted.preferred"), r#"["n3"]"#);
}

#[test]
fn rule_on_an_attribute_of_a_resource_agent_is_refused() {
    for (name, count) in [("master-p", 1), ("pgsql-data-status", 1), ("p_state", 1), ("rack-row", 0)] {
        let import = from_cib(format!(
            "<cib><configuration><nodes><node id='1' uname='n1'>{}</node></nodes>
            <resources>{}<master id='m'>{}</master></resources><constraints><rsc_location rsc='a'><rule score='5'>
            <expression attribute='{name}' operation='eq' value='1'/></rule></rsc_location></constraints></configuration></cib>",
            set("instance_attributes", &format!("{name}=1")),
            primitive("a", ""),
            primitive("p", "")
        ));
        assert_eq!(refusals(&import.unwrap()).len(), count, "{name}");
    }
}

#[test]
fn location_of_a_promotable_clone_also_prefers_its_primary() {
    let location = "<constraints><rsc_location id='l' rsc='ms' node='n2' score='100'/></constraints>";
    let import = cluster(&format!("<master id='ms'>{}</master>", primitive("db", "")), location);
    assert_eq!(key(&import, "db.promoted.preferred"), r#"["n2"]"#);
}

#[test]
fn order_that_would_promote_an_ordinary_resource_names_the_missing_action() {
    let order = "<constraints><rsc_order id='o' first='ms' first-action='promote' then='vip'/></constraints>";
    let import = cluster(&format!("<master id='ms'>{}</master>{}", primitive("db", ""), primitive("vip", "")), order);
    assert!(text(&import, "report.txt").contains("has no role to promote: set then-action"));
}
