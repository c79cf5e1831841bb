//! Risks that the CIB has accepted, and those that the user must accept.

use super::*;

fn mount(id: &str, folder: &str) -> String {
    let parameters = set("instance_attributes", &format!("device=/dev/{id} directory={folder}"));
    primitive(id, &parameters).replace("Dummy", "Filesystem")
}

#[test]
fn resource_without_fencing_says_so_and_the_report_names_the_risk() {
    for (meta, pairs) in [("", "stonith-enabled=false"), ("requires=quorum", "")] {
        let import = cluster(&primitive("a", &set("meta_attributes", meta)), &properties(pairs));
        assert_eq!([key(&import, "a.fencing"), key(&import, "a.fence_on_stop_failure")], [r#""none""#, ""]);
        assert!(text(&import, "report.txt").contains("the risk that a service runs twice"));
    }
}

#[test]
fn risk_is_not_accepted_by_removing_the_comment() {
    let clone = |tag, agent| format!("<{tag} id='c'>{}</{tag}>", primitive("a", "").replace("Dummy", agent));
    let order = "<constraints><rsc_order first='b' then='a'/></constraints>";
    for (resources, sections, risks) in [
        (clone("master", "pgsqlms"), "", r#"["lost-writes"]"#),
        (clone("master", "redis"), "", r#"["lost-writes", "several-primaries"]"#),
        (clone("clone", "mysql"), "", r#"["several-primaries"]"#),
        (mount("a", "/srv/a") + &mount("b", "/srv"), "", r#"["missing-storage"]"#),
        (mount("b", "/srv") + "<primitive id='a' class='systemd' type='web'/>", order, r#"["runs-twice"]"#),
    ] {
        let import = cluster(&resources, sections);
        assert_eq!((refusals(&import), inactive(&import)), (vec!["primitive[a]"], vec!["a"]), "{risks}");
        assert!(text(&import, "services.toml").contains(&format!("\n# # accept_risks = {risks}\n")), "{risks}");
    }
}

#[test]
fn nested_mounts_of_one_group_are_no_risk() {
    let import = cluster(&format!("<group id='g'>{}{}</group>", mount("b", "/srv"), mount("a", "/srv/a")), "");
    assert_eq!(refusals(&import), [""; 0]);
}
