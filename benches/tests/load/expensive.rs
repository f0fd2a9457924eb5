//! Small requests that keep a server busy for long must not stop other clients. All writes are dry runs, so they can be
//! repeated.

use futures_util::future::join_all;
use http_body_util::Full;
use pintle_soak::Call;
use pintle_soak::media_type::JSON_PATCH;
use pintle_testkit::eventually;
use pintle_tests::{Connection, Identity, Protocol, Server};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use std::cell::Cell;
use std::ops::Range;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const GROUP: &str = "load.example.com";
const TABLE: &str = "application/json;as=Table;v=v1;g=meta.k8s.io";
/// Number of objects that a selector is matched against.
const OBJECTS: usize = 200;
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

/// On a server that runs these requests on its workers, a probe waits for a request of every client. So there is about one
/// probe for 16 requests. Otherwise there are three or more probes for each request, even on a busy machine. The test
/// asks for one probe for two requests, which is far from both.
#[tokio::test]
async fn expensive_requests_stop_neither_probes_nor_small_writes() {
    use Expense::{Aliases, Cel, Columns, Defaults, Patches, Patterns, Selectors};
    let (server, mut admin) = Server::start().with_admin().await;
    let mut generator = Generator::set_up(&mut admin).await;
    let clients = 8 * std::thread::available_parallelism().unwrap().get().clamp(2, 4);

    let small = r#"{"metadata":{"name":"small"}}"#;
    let small_write = Call::create("/api/v1/namespaces/default/configmaps?dryRun=All", small);
    let probe = Call::get("/livez");

    for expense in [Selectors, Patches, Aliases, Defaults, Cel, Patterns, Columns] {
        let calls: Vec<Call> = (0..clients).map(|_| generator.request(expense)).collect();

        // A slow machine needs longer for enough probes. The ratio does not depend on the duration.
        for seconds in [2, 8, 30] {
            let [expensive, writes, probes] = &<[Cell<u64>; 3]>::default();
            let mut all = Vec::new();
            for call in &calls {
                all.push(Repeater::connect(&server, call, expensive).await.run(&[422], Duration::ZERO));
            }
            all.push(Repeater::connect(&server, &small_write, writes).await.run(&[], Duration::ZERO));
            all.push(Repeater::connect(&server, &probe, probes).await.run(&[], PROBE_INTERVAL));
            timeout(Duration::from_secs(seconds), join_all(all)).await.unwrap_err();

            // There are at most 100 probes a second, however many requests a fast machine completes.
            let least = (20 + expensive.get() / 2).min(20 * seconds);
            if probes.get() > least && writes.get() > least {
                break;
            }
            assert!(
                seconds < 30,
                "{expense:?}: {expensive:?} requests, {writes:?} writes, {probes:?} probes"
            );
        }
    }
}

/// A client that sends one request again and again, and counts the responses.
struct Repeater<'a> {
    connection: Connection,
    call: &'a Call,
    count: &'a Cell<u64>,
}

impl<'a> Repeater<'a> {
    async fn connect(server: &Server, call: &'a Call, count: &'a Cell<u64>) -> Repeater<'a> {
        Repeater { connection: server.connect(Identity::Admin, Protocol::H2).await, call, count }
    }

    async fn run(mut self, tolerated: &[u16], pause: Duration) {
        loop {
            let status = send(&mut self.connection, self.call).await;
            assert!(status < 300 || tolerated.contains(&status), "{}: {status}", self.call.path);
            self.count.set(self.count.get() + 1);
            if !pause.is_zero() {
                sleep(pause).await;
            }
        }
    }
}

async fn send(connection: &mut Connection, call: &Call) -> u16 {
    connection.send(call.to_request().unwrap().map(Full::new)).await.unwrap().status
}

/// What makes a request expensive.
#[derive(Clone, Copy, Debug)]
enum Expense {
    /// A string that the pattern of its CRD checks for long
    Patterns,
    /// A list whose validation rule compares each item with each other
    Cel,
    /// A JSON patch that doubles a value many times
    Patches,
    /// YAML whose aliases make it almost a hundred times as large
    Aliases,
    /// Many empty items, each of which gets a long default
    Defaults,
    /// A list with thousands of requirements in its label selector
    Selectors,
    /// A watch of a table, each of whose columns searches a long list
    Columns,
}

/// Makes the requests for one namespace.
struct Generator {
    collection: String,
    random: StdRng,
}

impl Generator {
    /// Creates the CRD and the objects that the requests need.
    async fn set_up(admin: &mut Connection) -> Generator {
        let crd = include_str!("expensive-crd.json").replace(r#""$zeros""#, &repeated("0", 200));
        let column = r#"{"name":"Found","type":"string","jsonPath":".free[?(@.a=='x')].a"}"#;
        let crd = crd.replace(r#""$columns""#, &repeated(column, 2_000));
        admin.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", &crd).await;

        let collection = format!("/apis/{GROUP}/v1/namespaces/default/expenses");
        eventually!(admin.get(&collection, &[]).await.status == 200).await;
        for number in 0..OBJECTS {
            admin.create(&collection, &object(&format!("e{number}"), r#""free":[0]"#)).await;
        }

        let list = format!(r#""free":[{}]"#, repeated(r#"{"a":"y"}"#, 5_000));
        admin.create(&collection, &object("long", &list)).await;
        Generator { collection, random: StdRng::seed_from_u64(1) }
    }

    /// A request that succeeds, or that the server finds invalid after it has done the work.
    fn request(&mut self, expense: Expense) -> Call {
        match expense {
            Expense::Patterns => {
                let length = self.size(6_000..10_000);
                let letter = |_| if self.random.random() { 'a' } else { 'c' };
                let text: String = (0..length).map(letter).collect();
                self.create(&format!(r#""text":"{text}""#))
            }
            Expense::Cel => {
                let numbers = repeated("1", self.size(250..300));
                self.create(&format!(r#""numbers":[{numbers}]"#))
            }
            Expense::Patches => {
                let copies = repeated(r#"{"op":"copy","from":"/free","path":"/free/-"}"#, self.size(17..19));
                Call::patch(format!("{}/e0?dryRun=All", self.collection), JSON_PATCH, format!("[{copies}]"))
            }
            Expense::Aliases => {
                let aliases = repeated("*a", self.size(3_000..4_000));
                let create = self.create(&format!(r#""free": [&a [{}],{aliases}]"#, repeated("0", 80)));
                Call { content_type: "application/yaml", ..create }
            }
            Expense::Defaults => {
                let items = repeated("{}", self.size(1_500..2_500));
                self.create(&format!(r#""items":[{items}]"#))
            }
            Expense::Selectors => {
                let absent_keys = (0..self.size(7_000..9_000)).map(|number| format!("!k{number}"));
                let selector = absent_keys.collect::<Vec<_>>().join(",");
                Call::get(format!("{}?labelSelector={selector}", self.collection))
            }
            Expense::Columns => {
                let query = "watch=true&timeoutSeconds=1&fieldSelector=metadata.name%3Dlong";
                Call::get(format!("{}?{query}", self.collection)).accept(TABLE)
            }
        }
    }

    fn size(&mut self, sizes: Range<usize>) -> usize {
        self.random.random_range(sizes)
    }

    fn create(&self, field: &str) -> Call {
        Call::create(format!("{}?dryRun=All", self.collection), &object("new", field))
    }
}

fn object(name: &str, field: &str) -> String {
    format!(r#"{{"apiVersion":"{GROUP}/v1","kind":"Expense","metadata":{{"name":"{name}"}},{field}}}"#)
}

/// The item this many times, with commas between.
fn repeated(item: &str, count: usize) -> String {
    vec![item; count].join(",")
}
