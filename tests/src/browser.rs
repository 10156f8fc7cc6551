//! Controls Chromium through WebDriver, to test pages as a user sees them.

use crate::process::Process;
use crate::wait;
use gslb_slowdown::scaled_count;
use serde_json::{Value, json};
use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

/// The JSON key of an element's ID in WebDriver responses.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

#[derive(Debug)]
pub struct Browser {
    driver: Process,
    /// The base URL for requests: first that of the driver, and then that of the session once it exists.
    address: String,
}

impl Browser {
    /// Starts a browser with an empty profile.
    pub fn start(directory: &Path) -> Self {
        let free = TcpListener::bind("127.0.0.1:0").and_then(|listener| listener.local_addr());
        let port = free.expect("loopback has a free port").port();
        let mut command = Command::new("chromedriver");
        let driver = Process::start(
            "chromedriver",
            command.arg(format!("--port={port}")),
            &directory.join("chromedriver.log"),
        );
        let mut browser = Self { driver, address: format!("http://127.0.0.1:{port}") };
        let status = || browser.try_request("GET", "/status", &Value::Null).unwrap_or_default();
        wait::until_matches("the driver to be ready", status, |status| status["ready"] == true);
        let mut arguments = vec![
            "--headless=new",
            "--disable-gpu",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--window-size=1280,900",
        ];
        let id = Command::new("id").arg("-u").output().expect("id can be started");
        if id.stdout.trim_ascii() == b"0" {
            // Chromium refuses to run as root with its sandbox enabled.
            arguments.push("--no-sandbox");
        }
        // Accept the test certificates, which no trusted CA has signed.
        let options = json!({
            "acceptInsecureCerts": true,
            "goog:chromeOptions": { "args": arguments },
        });
        let response = browser.request(
            "POST",
            "/session",
            &json!({ "capabilities": { "alwaysMatch": options } }),
        );
        let session = response["sessionId"].as_str().expect("a session has an id");
        browser.address = format!("{}/session/{session}", browser.address);
        browser
    }

    fn try_request(&self, method: &str, path: &str, body: &Value) -> Option<Value> {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--max-time", &scaled_count(60).to_string(), "--request", method]);
        if !body.is_null() {
            curl.args(["--header", "Content-Type: application/json", "--data", &body.to_string()]);
        }
        let out = curl.arg(format!("{}{path}", self.address)).output().ok()?;
        Some(serde_json::from_slice::<Value>(&out.stdout).ok()?["value"].take())
    }

    fn request(&self, method: &str, path: &str, body: &Value) -> Value {
        let answer = self.try_request(method, path, body).expect("the browser answers");
        let failed = answer.get("error").is_some();
        assert!(!failed, "{method} {path} {body}: {answer:#}\n{}", self.driver.log());
        answer
    }

    pub fn open(&self, address: &str) {
        self.request("POST", "/url", &json!({ "url": address }));
    }

    pub fn run(&self, script: &str) -> Value {
        self.request("POST", "/execute/sync", &json!({ "script": script, "args": [] }))
    }

    pub fn text(&self, selector: &str) -> String {
        let script = format!("return document.querySelector({selector:?})?.innerText ?? ''");
        self.run(&script).as_str().unwrap_or_default().to_owned()
    }

    pub fn wait_for(&self, selector: &str, text: &str) {
        let label = format!("{selector} to contain {text:?}");
        wait::until_matches(&label, || self.text(selector), |shown| shown.contains(text));
    }

    fn element(&self, selector: &str) -> String {
        let found = self.request(
            "POST",
            "/element",
            &json!({ "using": "css selector", "value": selector }),
        );
        found[ELEMENT].as_str().expect("an element has an id").to_owned()
    }

    /// Clicks an element. Looks the element up again if the page has replaced it in the meantime.
    pub fn click(&self, selector: &str) {
        wait::until(&format!("{selector} to be clicked"), || {
            let path = format!("/element/{}/click", self.element(selector));
            match self.try_request("POST", &path, &json!({})) {
                Some(done) if done.get("error").is_none() => Ok(()),
                failed => Err(format!("{failed:?}")),
            }
        });
    }

    /// Types text into an element. `\u{e007}` is the Enter key.
    pub fn type_into(&self, selector: &str, text: &str) {
        let path = format!("/element/{}/value", self.element(selector));
        self.request("POST", &path, &json!({ "text": text }));
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Deleting the session closes Chromium. The driver stops when its `Process` is dropped.
        let _ = self.try_request("DELETE", "", &Value::Null);
    }
}
