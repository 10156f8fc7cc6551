//! Reads the results of single tests from the standard harness and from cargo-nextest.

use gslb_tools::programs::LACKING;

/// The number of lines that the summary shows of a failure. The rest is only in the log.
const LINES_MAX: usize = 8;
const CHARACTERS_MAX: usize = 600;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Passed,
    Failed,
    /// The test failed, and then passed alone.
    Flaky,
    /// The machine lacks a program or a privilege that the test needs.
    LeftOut,
}

#[derive(Debug)]
pub(crate) struct TestResult {
    pub(crate) name: String,
    pub(crate) outcome: Outcome,
    pub(crate) seconds: f64,
    /// The start of the failure message, or the reason for leaving the test out.
    pub(crate) detail: String,
    /// Whether cargo-nextest ran the test, and it uses real time.
    pub(crate) is_live: bool,
}

impl TestResult {
    pub(crate) fn not_run(name: &str) -> Self {
        let (name, detail) = (name.to_owned(), "it could not be started".to_owned());
        Self { name, outcome: Outcome::Failed, seconds: 0.0, detail, is_live: false }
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

/// Marks the failed tests that lack a program or a privilege as left out. Returns whether they are the only reason why
/// cargo, which printed `output`, has failed.
pub(crate) fn leave_out(tests: &mut [TestResult], output: &str) -> bool {
    for test in tests.iter_mut() {
        if let Some((_, reason)) = test.detail.split_once(LACKING) {
            test.detail = reason.to_owned();
            test.outcome = Outcome::LeftOut;
        }
    }

    let has = |outcome| tests.iter().any(|test| test.outcome == outcome);
    has(Outcome::LeftOut) && !has(Outcome::Failed) && !has_crashed(output)
}

/// Returns whether cargo's output shows that a test binary has ended before it reported all its tests.
pub(crate) fn has_crashed(output: &str) -> bool {
    output.contains("process didn't exit successfully")
}

/// Parses the lines `test NAME ... ok <1.5s>`. A test that reruns itself in a namespace prints another line without a time.
pub(crate) fn from_harness(output: &str) -> Vec<TestResult> {
    let parse = |line: &str| {
        let (name, rest) = line.strip_prefix("test ")?.split_once(" ... ")?;
        let (name, (verdict, time)) = (name.split(' ').next()?, rest.split_once(" <")?);
        let (outcome, detail) = match verdict {
            "ok" => (Outcome::Passed, String::new()),
            _ => {
                (Outcome::Failed, excerpt(output, &[&format!("thread '{name}'"), "to reproduce: "]))
            }
        };
        let seconds = time.split_once("s>")?.0.parse().ok()?;
        Some(TestResult { name: name.to_owned(), outcome, seconds, detail, is_live: false })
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
        let (outcome, detail) = match child("failure").or(child("error")) {
            Some(failure) => {
                let message = excerpt(&output, &["to reproduce: ", "thread '"]);
                let kind = failure.attribute("type").unwrap_or_default();
                (Outcome::Failed, if message.is_empty() { kind.to_owned() } else { message })
            }
            None => (Outcome::Passed, String::new()),
        };
        let binary = case.attribute("classname")?.rsplit("::").next()?;
        let name = case.attribute("name")?;
        Some(TestResult {
            name: name.to_owned(),
            outcome,
            seconds: case.attribute("time")?.parse().ok()?,
            detail,
            is_live: ["days", "e2e", "faults", "trial"].contains(&binary)
                || name.contains("live::"),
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
        let harness = "test a ... ok\ntest a ... ok <1.500s>\n\
                       test c ... FAILED <2.000s>\nthread 'c' panicked:\n\n1 < 2\nnote: more\n";
        let junit = "<testsuites><testcase name='a' classname='p::e2e' time='1.500'/>\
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
                    ("c", Outcome::Failed, 2.0, "thread 'c' panicked:\n1 < 2"),
                ]
            );
        }
        assert!(from_junit(&junit[..90]).is_none());
    }

    #[test]
    fn test_that_is_left_out_hides_no_other_failure() {
        let lacking =
            format!("test a ... FAILED <0.1s>\nthread 'a' panicked:\n{LACKING}no dig\nnote: \n");
        for (rest, expected) in [
            ("test b ... ok <0.1s>", true),
            ("test b ... FAILED <0.1s>\nthread 'b' panicked:\n1 < 2", false),
            ("  process didn't exit successfully: `b` (signal: 6, SIGABRT)", false),
        ] {
            let output = format!("{lacking}{rest}");
            let mut tests = from_harness(&output);
            assert_eq!(leave_out(&mut tests, &output), expected, "{rest}");

            let first = tests.first().map(|test| (test.outcome, test.detail.as_str()));
            assert_eq!(first, Some((Outcome::LeftOut, "no dig")));
        }
        assert!(!leave_out(&mut [], "error: could not compile"));
    }
}
