//! Headless Chromium, driven through its DevTools protocol.

use futures_util::{SinkExt, StreamExt};
use pintle_testkit::eventually;
use pintle_tests::{Directory, program};
use serde_json::{Value as Json, json};
use std::process::Stdio;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::process::{Child, Command};
use tokio_tungstenite::WebSocketStream;

const PROGRAM: &str = "chromium";

/// Time limit for work that grows with the size of a cluster.
const LARGE_WORK_MAX: Duration = Duration::from_secs(900);

/// One page of a browser.
#[derive(Clone)]
pub(crate) struct Tab(Json);

/// Browser whose methods act on its current tab; killed on drop.
pub(crate) struct Browser {
    socket: WebSocketStream<TcpStream>,
    session: Json,
    /// Exceptions of scripts.
    pub(crate) exceptions: Vec<String>,
    _process: Child,
    _profile: Directory,
}

impl Browser {
    /// `None`, with a notice, if Chromium is not installed.
    pub(crate) async fn open(url: &str) -> Option<Browser> {
        if !program::exists(PROGRAM) {
            pintle_tests::skip(format_args!("install {PROGRAM}"));
            return None;
        }

        let profile = Directory::new();
        let mut command = Command::new(PROGRAM);
        command.args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--ignore-certificate-errors",
            "--window-size=1400,900",
        ]);
        // It must not reach anything but the server of the test.
        command.args([
            "--disable-background-networking",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
            "--no-proxy-server",
        ]);
        command.arg("--remote-debugging-port=0").arg(format!("--user-data-dir={}", profile.path().display()));
        let process = command.stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).spawn().unwrap();

        let port_file = profile.path().join("DevToolsActivePort");
        let written = eventually!(
            std::fs::read_to_string(&port_file).ok().filter(|text| text.contains("/devtools/")),
            "the browser does not start"
        )
        .await;
        let (port, path) = written.trim().split_once('\n').unwrap();
        let stream = TcpStream::connect(format!("127.0.0.1:{port}")).await.unwrap();
        let (socket, _) =
            tokio_tungstenite::client_async(format!("ws://127.0.0.1:{port}{path}"), stream).await.unwrap();

        let mut browser = Browser {
            socket,
            session: Json::Null,
            exceptions: Vec::new(),
            _process: process,
            _profile: profile,
        };

        browser.open_tab(url).await;
        Some(browser)
    }

    /// Opens a tab that becomes the current one. It has a window of its own, so the others stay visible.
    pub(crate) async fn open_tab(&mut self, url: &str) -> Tab {
        self.session = Json::Null;
        let target = self.call("Target.createTarget", json!({"url": url, "newWindow": true})).await;
        let attach = json!({"targetId": target["targetId"], "flatten": true});
        self.session = self.call("Target.attachToTarget", attach).await["sessionId"].take();

        self.call("Runtime.enable", json!({})).await;
        Tab(self.session.clone())
    }

    pub(crate) fn switch_to(&mut self, tab: &Tab) {
        self.session = tab.0.clone();
    }

    pub(crate) async fn set_time_zone(&mut self, zone: &str) {
        self.call("Emulation.setTimezoneOverride", json!({"timezoneId": zone})).await;
    }

    /// Like `until`, for a page that has to read a large cluster.
    pub(crate) async fn until_read(&mut self, expression: &str) {
        eventually!(
            within = LARGE_WORK_MAX,
            self.evaluate(expression).await == true,
            "{expression}\n{}",
            self.evaluate("document.body.innerText").await
        )
        .await;
    }

    /// Waits until a JavaScript expression is true.
    pub(crate) async fn until(&mut self, expression: &str) {
        eventually!(
            self.evaluate(expression).await == true,
            "{expression}\n{}\n{:?}",
            self.evaluate("document.body.innerText").await,
            self.exceptions
        )
        .await;
    }

    /// Lays the page out for a screen of this size, in CSS pixels.
    pub(crate) async fn resize(&mut self, width: u32, height: u32) {
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": false});
        self.call("Emulation.setDeviceMetricsOverride", metrics).await;
        self.until(&format!("innerWidth == {width}")).await;
    }

    /// Types characters.
    pub(crate) async fn write(&mut self, text: &str) {
        for letter in text.chars() {
            self.key(json!({"key": letter, "text": letter})).await;
        }
    }

    /// Presses a key that has a name, with its code.
    pub(crate) async fn press(&mut self, (name, code): (&str, u8)) {
        let text = if name == "Enter" { "\r" } else { "" };
        self.key(json!({"key": name, "code": name, "windowsVirtualKeyCode": code, "text": text})).await;
    }

    /// Saves a picture of the page in the directory `$PINTLE_SCREENSHOTS`, if that is set.
    pub(crate) async fn screenshot(&mut self, name: &str) {
        if let Some(directory) = std::env::var_os("PINTLE_SCREENSHOTS") {
            let picture = self.call("Page.captureScreenshot", json!({})).await;
            let bytes = pintle_meta::base64::decode(picture["data"].as_str().unwrap().as_bytes()).unwrap();
            std::fs::write(std::path::Path::new(&directory).join(name), bytes).unwrap();
        }
    }

    pub(crate) async fn evaluate(&mut self, expression: &str) -> Json {
        let parameters = json!({"expression": expression, "returnByValue": true});
        self.call("Runtime.evaluate", parameters).await["result"]["value"].take()
    }

    async fn key(&mut self, mut event: Json) {
        for phase in ["keyDown", "keyUp"] {
            event["type"] = phase.into();
            self.call("Input.dispatchKeyEvent", event.clone()).await;
        }
    }

    /// Returns null if the call fails, as it does while a page is replaced.
    async fn call(&mut self, method: &str, parameters: Json) -> Json {
        let mut call = json!({"id": 1, "method": method, "params": parameters});
        if !self.session.is_null() {
            call["sessionId"] = self.session.clone();
        }
        self.socket.send(call.to_string().into()).await.unwrap();

        loop {
            let data = self.socket.next().await.unwrap().unwrap().into_data();
            let mut message: Json = serde_json::from_slice(&data).unwrap();
            if message["method"] == "Runtime.exceptionThrown" {
                self.exceptions.push(message.to_string());
            }
            if message["id"] == 1 {
                return message["result"].take();
            }
        }
    }
}
