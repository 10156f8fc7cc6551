//! Controls Chromium through WebDriver, to test pages as a user sees them.

use crate::process::Process;
use crate::{loopback, wait};
use gslb_slowdown::scaled_count;
use serde_json::{Value, json};
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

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
        let port = loopback::fresh_port();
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
            "--hide-scrollbars",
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
            curl.args(["--header", "Content-Type: application/json", "--data-binary", "@-"]);
        }
        // The body goes through standard input, because a script can exceed the size limit of an argument.
        curl.args(["--header", "Expect:"]).arg(format!("{}{path}", self.address));
        let mut curl = curl.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().ok()?;
        if let Some(mut input) = curl.stdin.take().filter(|_| !body.is_null()) {
            input.write_all(body.to_string().as_bytes()).expect("curl reads the body");
        }
        let out = curl.wait_with_output().ok()?;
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

    /// Returns the text of every element that matches, in document order.
    pub fn texts(&self, selector: &str) -> Vec<String> {
        let all = format!("[...document.querySelectorAll({selector:?})]");
        let texts = self.run(&format!("return {all}.map((element) => element.textContent.trim())"));
        serde_json::from_value(texts).expect("the script returns strings")
    }

    /// Sets the size of the viewport in CSS pixels, and waits until the page is drawn at that size.
    pub fn resize(&self, width: u32, height: u32) {
        let size =
            json!({ "width": width, "height": height, "deviceScaleFactor": 1, "mobile": false });
        self.emulate("setDeviceMetricsOverride", &size);
        wait::until_true("the viewport to change", || self.run("return innerWidth") == width);
        self.run("return new Promise(requestAnimationFrame)");
    }

    /// Deletes the cookies of all sites.
    pub fn forget_cookies(&self) {
        self.request(
            "POST",
            "/goog/cdp/execute",
            &json!({ "cmd": "Network.clearBrowserCookies", "params": {} }),
        );
    }

    /// Selects the dark or the light colour scheme.
    pub fn set_dark(&self, is_dark: bool) {
        let scheme = if is_dark { "dark" } else { "light" };
        let media = json!({ "features": [{ "name": "prefers-color-scheme", "value": scheme }] });
        self.emulate("setEmulatedMedia", &media);
    }

    fn emulate(&self, command: &str, params: &Value) {
        let body = json!({ "cmd": format!("Emulation.{command}"), "params": params });
        self.request("POST", "/goog/cdp/execute", &body);
    }

    /// Saves the viewport as a PNG file.
    pub fn screenshot(&self, path: &Path) {
        let encoded = self.request("GET", "/screenshot", &Value::Null);
        let encoded = encoded.as_str().expect("a screenshot is a string");
        let png = data_encoding::BASE64.decode(encoded.as_bytes()).expect("a screenshot is Base64");
        std::fs::write(path, png).expect("the screenshot can be written");
    }

    /// Moves the pointer to the centre of an element in the viewport.
    pub fn hover(&self, selector: &str) {
        let origin = json!({ ELEMENT: self.element(selector) });
        let step = json!({ "type": "pointerMove", "origin": origin, "x": 0, "y": 0 });
        let mouse = json!({ "type": "pointer", "id": "mouse", "actions": [step] });
        self.request("POST", "/actions", &json!({ "actions": [mouse] }));
    }

    pub fn wait_for(&self, selector: &str, text: &str) {
        let label = format!("{selector} to contain {text:?}");
        wait::until_matches(&label, || self.text(selector), |shown| shown.contains(text));
    }

    /// Waits for an element and returns its ID. A page can show its heading before the rest has been parsed.
    fn element(&self, selector: &str) -> String {
        let query = json!({ "using": "css selector", "value": selector });
        wait::until(&format!("{selector} to exist"), || {
            let found = self.try_request("POST", "/element", &query).unwrap_or_default();
            let id = found[ELEMENT].as_str().map(str::to_owned);
            id.ok_or(found)
        })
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
