//! Fence devices and their levels.

use super::*;

fn device(id: &str, parameters: &str) -> String {
    format!(
        "<primitive id='{id}' class='stonith' type='fence_apc'>{}</primitive>",
        set("instance_attributes", parameters)
    )
}

#[test]
fn one_of_two_power_supplies_is_never_a_level() {
    let (a, b) = ("ip=a pcmk_host_map=n1:1", "ip=b pcmk_host_map=n1:1");
    for (second, levels) in [
        (format!("{b} missing_as_off=1"), "<fencing-level target='n1' index='1' devices='a,b'/>"),
        (b.to_owned(), "<fencing-level target-pattern='n.*' index='1' devices='a,b'/>"),
        (b.to_owned(), "<fencing-level target='n1' index='1' devices='a,b,missing'/>"),
    ] {
        let import = cluster(
            &(device("a", a) + &device("b", &second)),
            &format!("<fencing-topology>{levels}</fencing-topology>"),
        );
        assert_eq!(inactive(&import), ["a", "b"], "{levels}");
        assert_eq!(value(&import, "fencing.toml", "fencing") + &value(&import, "fencing.toml", "fencing_levels"), "{}");
    }
}

#[test]
fn devices_without_topology_are_alternatives() {
    let import = cluster(&(device("a", "ip=a pcmk_host_list=n1,n2") + &device("b", "ip=b pcmk_host_map=n1:4")), "");
    assert_eq!(value(&import, "fencing.toml", "fencing_levels"), r#"{ n1 = [["a"], ["b"]] }"#);
    assert_eq!(value(&import, "fencing.toml", "fencing.a.plugs"), r#"{ n1 = "n1", n2 = "n2" }"#);
}

#[test]
fn device_without_a_distinct_call_for_each_node_is_refused() {
    for parameters in [
        "ip=a",
        "pcmk_host_map=n1:1;n2:1",
        "pcmk_host_list=n1,n2 plug=1",
        "pcmk_host_map=n1:1,2;n2:2,3",
        "pcmk_host_map=n1:1,n2:2",
    ] {
        let import = cluster(&device("a", parameters), "");
        assert_eq!((refusals(&import), inactive(&import)), (vec!["primitive[a]"], vec!["a"]), "{parameters}");
    }
}

#[test]
fn node_can_have_several_plugs() {
    let import = cluster(&device("a", "pcmk_host_list=N3 pcmk_host_map=n1:1,2;n2:3 port=dynamic"), "");
    assert_eq!(refusals(&import), [""; 0]);
    assert_eq!(value(&import, "fencing.toml", "fencing.a.plugs"), r#"{ n1 = "1,2", n2 = "3", n3 = "n3" }"#);
}

#[test]
fn plug_can_have_an_escaped_space() {
    let import = cluster(&device("a", "pcmk_host_map=n1:VM~1;n2:2").replace('~', "\\ "), "");
    assert_eq!(value(&import, "fencing.toml", "fencing.a.plugs"), r#"{ n1 = "VM 1", n2 = "2" }"#);
}
