//! Reads the results of single tests from the standard harness and from cargo-nextest.

/// The number of lines that the summary shows of a failure. The rest is only in the log.
const LINES_MAX: usize = 8;
const CHARACTERS_MAX: usize = 600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Passed,
    Failed,
    /// The test failed, and then passed alone.
    Flaky,
    Skipped,
}

#[derive(Debug)]
pub(crate) struct TestResult {
    pub(crate) name: String,
    pub(crate) outcome: Outcome,
    pub(crate) seconds: f64,
    /// The start of the failure message, or the reason for skipping.
    pub(crate) detail: String,
    /// Whether cargo-nextest ran the test, and it starts real nodes.
    pub(crate) is_end_to_end: bool,
}

impl TestResult {
    pub(crate) fn not_run(name: &str) -> Self {
        let (name, detail) = (name.to_owned(), "it could not be started".to_owned());
        Self { name, outcome: Outcome::Failed, seconds: 0.0, detail, is_end_to_end: false }
    }
}

/// Returns the first lines of a failure, from the first of the `starts` that the output contains.
fn excerpt(output: &str, starts: &[&str]) -> String {
    let start = starts.iter().find_map(|it| output.find(it)).and_then(|at| output.get(at..));
    let is_end = |line: &str| {
        ["stack backtrace:", "note: ", "----", "failures:"].iter().any(|it| line.starts_with(it))
    };
    let lines = start.unwrap_or_default().lines().take_while(|line| !is_end(line));
    let lines = lines.filter(|line| !line.is_empty()).take(LINES_MAX);
    Vec::from_iter(lines.map(|line| String::from_iter(line.chars().take(CHARACTERS_MAX))))
        .join("\n")
}

fn rest_of_line(output: &str, start: &str) -> Option<String> {
    Some(output.split_once(start)?.1.lines().next()?.to_owned())
}

/// Parses the lines `test NAME ... ok <1.5s>`. A test that reruns itself in a namespace prints another line without a time.
pub(crate) fn from_harness(output: &str) -> Vec<TestResult> {
    let parse = |line: &str| {
        let (name, rest) = line.strip_prefix("test ")?.split_once(" ... ")?;
        let (name, (verdict, time)) = (name.split(' ').next()?, rest.split_once(" <")?);
        let (outcome, detail) = match rest_of_line(output, &format!("SKIPPED {name}: ")) {
            _ if verdict != "ok" => {
                (Outcome::Failed, excerpt(output, &[&format!("thread '{name}'"), "to reproduce: "]))
            }
            Some(reason) => (Outcome::Skipped, reason),
            None => (Outcome::Passed, String::new()),
        };
        let seconds = time.split_once("s>")?.0.parse().ok()?;
        Some(TestResult { name: name.to_owned(), outcome, seconds, detail, is_end_to_end: false })
    };
    output.lines().filter_map(parse).collect()
}

/// Parses the JUnit report of cargo-nextest. Returns `None` if it is malformed.
pub(crate) fn from_junit(xml: &str) -> Option<Vec<TestResult>> {
    let parse = |case: roxmltree::Node<'_, '_>| {
        let child = |tag: &str| case.children().find(|it| it.has_tag_name(tag));
        let output = String::from_iter(
            ["system-err", "system-out"].iter().filter_map(|tag| child(tag)?.text()),
        );
        let (outcome, detail) =
            match (child("failure").or(child("error")), rest_of_line(&output, "SKIPPED ")) {
                (Some(failure), _) => {
                    let message = excerpt(&output, &["to reproduce: ", "thread '"]);
                    let kind = failure.attribute("type").unwrap_or_default();
                    (Outcome::Failed, if message.is_empty() { kind.to_owned() } else { message })
                }
                (None, Some(line)) => (Outcome::Skipped, rest_of_line(&line, ": ").unwrap_or(line)),
                (None, None) => (Outcome::Passed, String::new()),
            };
        let binary = case.attribute("classname")?.rsplit("::").next()?;
        Some(TestResult {
            name: case.attribute("name")?.to_owned(),
            outcome,
            seconds: case.attribute("time")?.parse().ok()?,
            detail,
            is_end_to_end: ["days", "e2e", "faults", "trial"].contains(&binary),
        })
    };
    let report = roxmltree::Document::parse(xml).ok()?;
    report.descendants().filter(|it| it.has_tag_name("testcase")).map(parse).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_formats_give_the_same_results() {
        let harness = "test a ... ok\ntest a ... ok <1.500s>\nSKIPPED b: no dig\ntest b ... ok <0.000s>\n\
                       test c ... FAILED <2.000s>\nthread 'c' panicked:\n\n1 < 2\nnote: more\n";
        let junit = "<testsuites><testcase name='a' classname='p::e2e' time='1.500'/>\
            <testcase name='b' classname='p' time='0'><system-err>SKIPPED b: no dig\n</system-err></testcase>\
            <testcase name='c' classname='p' time='2'><failure type='test failure'/>\
            <system-err>thread 'c' panicked:\n\n1 &lt; 2\nnote: more</system-err></testcase></testsuites>";
        for results in [from_harness(harness), from_junit(junit).unwrap()] {
            assert_eq!(
                Vec::from_iter(results.iter().map(|it| (
                    &*it.name,
                    it.outcome,
                    it.seconds,
                    &*it.detail
                ))),
                [
                    ("a", Outcome::Passed, 1.5, ""),
                    ("b", Outcome::Skipped, 0.0, "no dig"),
                    ("c", Outcome::Failed, 2.0, "thread 'c' panicked:\n1 < 2"),
                ]
            );
        }
        assert!(from_junit(&junit[..90]).is_none());
    }
}
