use super::*;

/// Edits the first document of `text`, so that it has the value of `wanted`.
fn edit(text: &str, wanted: &str) -> Result<String, Obstacle> {
    let source = Source::parse(text.to_owned()).ok_or(Obstacle::Format)?;
    let (mut documents, _) = parse_whole(wanted).expect("the YAML is valid");
    let rewrite = Rewrite { old: &source.documents[0].node, new: documents.remove(0), added: Vec::new() };
    source.edit(&[&rewrite])
}

#[test]
fn only_the_changed_fields_differ() {
    for (text, edited) in [
        ("a: 1  # Why.\nmode: 0644\nflag: yes\n", "a: 2  # Why.\nmode: 0644\nflag: yes\n"),
        ("a: 'x'  # Why.\n\n# Next.\nb: 1", "a: z  # Why.\n\n# Next.\nb: 1"),
        ("é: \"ü\" # ß\nb: 1\n", "é: \"ü\" # ß\nb: 2\n"),
        ("a: [sleep, \"5\"]\n", "a: [sleep, \"15\"]\n"),
        ("a:\n  min: 2 # Why.\n  b: 1\n", "a:\n  max: 1 # Why.\n  b: 1\n"),
        ("a:\n  old:\n    x: 1\n  b: 1\n", "a:\n  b: 1\n"),
        ("a:\n  old: 1 # Why.\n  b: 1\n", "a:\n  # Why.\n  b: 1\n"),
        ("a:\n  old: 1\nb: 1\n", "a: {}\nb: 1\n"),
        ("a: {} # Why.\nb: 1\n", "a: # Why.\n  c: 1\nb: 1\n"),
        ("a:\n# Next.\nb:\n- 1\n", "a:\n- 2\n# Next.\nb:\n- 1\n"),
        ("a:\n    b: 1\n", "a:\n    b: 1\n    c:\n        d: 1\n"),
        (
            "a:\n- b:\n    c: 1\n    # d: 2\n\n# Next.\nz: 1\n",
            "a:\n- b:\n    c: 1\n    # d: 2\n  e: 3\n- f: 4\n\n# Next.\nz: 1\n",
        ),
        ("spec:\n  b: 1\n", "spec:\n  replicas: 2\n  b: 1\n"),
        ("a:\n  b: |\n    x\n    # y\n\nz: 1\n", "a:\n  b: |\n    x\n    # y\n  c: 1\n\nz: 1\n"),
        ("a:\n  - |- # Why.\n      x\n\n      y\nz: 1\n", "a:\n  - |- # Why.\n      w\n      x\n\n      y\nz: 1\n"),
        ("a:\n  b:\nz: 1\n", "a:\n  b:\n  c: 1\nz: 1\n"),
        ("a: &x\n  b: 1\nc:\n  <<: *x\n  d: 1\n", "a: &x\n  b: 1\nc:\n  <<: *x\n  d: 2\n"),
        ("\u{feff}a:\r\n  b: 1", "\u{feff}a:\r\n  b: 1\r\n  c: 1\r\n"),
    ] {
        assert_eq!(edit(text, edited.trim_start_matches(BOM)).as_deref(), Ok(edited));
    }
}

#[test]
fn an_entry_is_added_in_flow_style() {
    assert_eq!(edit("a: {b: 1}\n", "{a: {b: 1, c: 2}}").as_deref(), Ok("a: {b: 1, c: 2}\n"));
}

#[test]
fn an_edit_that_could_change_something_else_is_refused() {
    for (text, wanted, obstacle) in [
        ("a: &x 1\nb: *x\n", "{a: 2, b: 1}", Obstacle::Anchor),
        ("a: &x {c: 1}\nb: *x\n", "{a: {c: 1}, b: {c: 2}}", Obstacle::Anchor),
        ("a: &x {c: 1}\nb:\n  <<: *x\n", "{a: {c: 1}, b: {c: 2}}", Obstacle::Anchor),
        ("a: &x {c: 1}\nb:\n  <<: *x\n  c: 2\n  d: 1\n", "{a: {c: 1}, b: {d: 1}}", Obstacle::Mismatch),
        ("{\"a\": 1}\n", "{a: 2}", Obstacle::Flow),
        ("a: 1\na: 2\n", "{a: 3}", Obstacle::Layout),
        ("a:\n  # Why.\n  b: 1\nc: 1\n", "{c: 1}", Obstacle::Comment),
        ("a: |+\n  x\n\n", "{a: \"x\\n\\n\", b: 1}", Obstacle::Mismatch),
        ("a: |\n  x", "a: |\n  x\nb: 1", Obstacle::Layout),
        ("a: 1\rb: 1\r", "{a: 2, b: 1}", Obstacle::Format),
        ("a: 1\nsops: 1\n", "{a: 2, sops: 1}", Obstacle::Encrypted),
    ] {
        assert_eq!(edit(text, wanted), Err(obstacle), "{text}");
    }
}

#[test]
fn a_count_with_a_comment_is_left_alone() {
    for key in ["replicas", "minReplicas", "replicaCount"] {
        let refusal = edit(&format!("{key}: 1  # Never two.\n"), &format!("{key}: 2\n"));
        assert_eq!(refusal, Err(Obstacle::Remark("Never two.".to_owned())));
    }
}

#[test]
fn an_applications_parameter_with_a_comment_is_left_alone() {
    let refusal = edit("name: replicaCount\nvalue: '1' # Never two.\n", "name: replicaCount\nvalue: '2'\n");
    assert_eq!(refusal, Err(Obstacle::Remark("Never two.".to_owned())));
}
