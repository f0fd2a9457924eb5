use super::*;
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

const LANES: [Lane; 3] = [Lane::Short, Lane::Sliced, Lane::Body];

/// Flow that has `concurrency` requests waiting at all times.
#[derive(Clone, Debug)]
struct Flood {
    shares: u32,
    cost: Duration,
    concurrency: usize,
    lane: Lane,
}

impl Flood {
    /// If not, the rest of each batch goes to other flows, whatever the shares: the thread does not idle for a flow.
    fn fills_a_batch(&self) -> bool {
        self.lane != Lane::Short || self.cost * u32::try_from(self.concurrency).unwrap() >= SLICE
    }
}

/// One thread that runs the turns of floods.
struct Model {
    /// A waiter is the index of its flood.
    queue: FairQueue<usize>,
    floods: Vec<Flood>,
    accounts: Vec<CpuAccount>,
    used: Vec<Duration>,
}

impl Model {
    fn new(floods: Vec<Flood>) -> Model {
        let mut model =
            Model { queue: FairQueue::new(), floods: Vec::new(), accounts: Vec::new(), used: Vec::new() };
        for flood in floods {
            model.start(flood);
        }
        model
    }

    fn start(&mut self, flood: Flood) {
        let concurrency = flood.concurrency;
        self.floods.push(flood);
        self.accounts.push(CpuAccount::default());
        self.used.push(Duration::ZERO);
        for _ in 0..concurrency {
            self.enqueue(self.floods.len() - 1);
        }
    }

    fn enqueue(&mut self, index: usize) {
        let ticket = self.queue.ticket(self.floods[index].lane, 0);
        self.queue.insert(&self.accounts[index], self.floods[index].shares, ticket, index);
    }

    fn run_batch(&mut self) -> Vec<usize> {
        let batch = self.queue.next_batch(SLICE, |_, _| true);
        assert!(!batch.is_empty());

        for &index in &batch {
            let Flood { cost, shares, .. } = self.floods[index];
            self.accounts[index].charge(cost, shares, self.queue.clock());
            self.accounts[index].record_cost(cost);
            self.used[index] += cost;
            self.enqueue(index);
        }
        batch
    }

    fn run_for(&mut self, time: Duration) {
        self.used.fill(Duration::ZERO);
        while self.used.iter().sum::<Duration>() < time {
            self.run_batch();
        }
    }

    /// Largest difference between what a flood has used and its share.
    fn unfairness(&self) -> Duration {
        let all_time: Duration = self.used.iter().sum();
        let all_shares: u32 = self.floods.iter().map(|flood| flood.shares).sum();
        let fair_times = self.floods.iter().map(|flood| all_time * flood.shares / all_shares);
        fair_times.zip(&self.used).map(|(fair, used)| fair.abs_diff(*used)).max().unwrap()
    }
}

fn flood() -> impl Strategy<Value = Flood> {
    let parts = (5..=100_u32, 100..1000_u64, 1..30_usize, select(&LANES[..]));
    parts.prop_map(|(shares, micros, concurrency, lane)| Flood {
        shares,
        cost: Duration::from_micros(micros),
        concurrency,
        lane,
    })
}

#[derive(Clone, Debug)]
enum Step {
    Insert { flow: usize, lane: Lane, rank: u64 },
    Cancel(usize),
    Charge { flow: usize, micros: u64, shares: u32 },
    Dispatch,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (0..4_usize, select(&LANES[..]), 0..5_u64)
            .prop_map(|(flow, lane, rank)| Step::Insert { flow, lane, rank }),
        1 => (0..100_usize).prop_map(Step::Cancel),
        2 => (0..4_usize, 0..5000_u64, any::<u32>())
            .prop_map(|(flow, micros, shares)| Step::Charge { flow, micros, shares }),
        1 => Just(Step::Dispatch),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, ..ProptestConfig::default() })]

    /// Neither the cost of its polls, nor the number of its requests, nor a late start gets a flow more.
    #[test]
    fn floods_get_time_in_proportion_to_their_shares(floods in vec(flood(), 1..5), late in flood()) {
        let mut model = Model::new(floods);
        model.run_for(Duration::from_millis(200));
        model.start(late);
        prop_assume!(model.floods.iter().all(Flood::fills_a_batch));
        model.run_for(Duration::from_secs(1));

        // One poll of a flow with 5 shares is worth 20 of a flow with 100.
        prop_assert!(model.unfairness() < Duration::from_millis(25), "{:?}", model.used);
        prop_assert!(model.used.iter().all(|used| !used.is_zero()));
    }

    #[test]
    fn new_flow_goes_before_all_floods(floods in vec(flood(), 1..5), new in flood()) {
        let mut model = Model::new(floods);
        model.run_for(Duration::from_millis(50));
        model.start(new);
        prop_assert_eq!(model.run_batch()[0], model.floods.len() - 1);
    }

    #[test]
    fn each_waiter_leaves_once_and_nothing_remains(steps in vec(step(), 1..200)) {
        let accounts: Vec<_> = (0..4).map(|_| CpuAccount::default()).collect();
        let mut queue = FairQueue::new();
        let mut waiting = BTreeMap::new();

        for step in steps {
            let clock = queue.clock();
            match step {
                Step::Insert { flow, lane, rank } => {
                    let ticket = queue.ticket(lane, rank);
                    queue.insert(&accounts[flow], 10, ticket, ticket);
                    waiting.insert(ticket, flow);
                }
                Step::Cancel(at) => {
                    if let Some((&ticket, &flow)) = waiting.iter().nth(at % waiting.len().max(1)) {
                        prop_assert_eq!(queue.remove(&accounts[flow], ticket), Some(ticket));
                        waiting.remove(&ticket);
                    }
                }
                Step::Charge { flow, micros, shares } => {
                    let cost = Duration::from_micros(micros);
                    accounts[flow].charge(cost, shares, clock);
                    accounts[flow].record_cost(cost);
                }
                Step::Dispatch => {
                    let batch = queue.next_batch(SLICE, |_, _| true);
                    prop_assert_eq!(batch.is_empty(), waiting.is_empty());
                    for ticket in batch {
                        let flow = waiting.remove(&ticket).unwrap();
                        prop_assert!(!queue.contains(&accounts[flow], ticket));
                    }
                }
            }
            prop_assert_eq!(queue.len(), waiting.len());
            prop_assert!(queue.clock() >= clock);
        }

        while !waiting.is_empty() {
            let batch = queue.next_batch(SLICE, |_, _| true);
            prop_assert!(!batch.is_empty());
            for ticket in batch {
                prop_assert!(waiting.remove(&ticket).is_some());
            }
        }
        prop_assert!(queue.flows.is_empty() && queue.order.is_empty());
        prop_assert!(accounts.iter().all(|account| account.queue_key() == 0));
    }
}

#[test]
fn flow_that_can_not_use_its_share_never_waits_for_a_second_batch() {
    let cost = SLICE / 5;
    let single = Flood { shares: 100, cost, concurrency: 1, lane: Lane::Short };
    let mut model = Model::new(vec![single.clone(), Flood { shares: 5, concurrency: 29, ..single }]);
    model.run_for(Duration::from_millis(50));

    for _ in 0..1000 {
        assert!(model.run_batch().contains(&0));
    }
}

fn queue_of(account: &CpuAccount, waiters: &[(Lane, u64)]) -> FairQueue<(Lane, u64)> {
    let mut queue = FairQueue::new();
    for &(lane, rank) in waiters {
        let ticket = queue.ticket(lane, rank);
        queue.insert(account, 10, ticket, (lane, rank));
    }
    queue
}

#[test]
fn lanes_of_a_flow_take_turns_and_each_has_the_lowest_rank_first() {
    use Lane::{Body, Short, Sliced};
    let waiters = [(Body, 1), (Body, 2), (Body, 3), (Sliced, 4), (Short, 6), (Short, 5)];
    let mut queue = queue_of(&CpuAccount::default(), &waiters);

    let order: Vec<_> = (0..waiters.len()).flat_map(|_| queue.next_batch(SLICE, |_, _| true)).collect();
    assert_eq!(order, [(Short, 5), (Sliced, 4), (Body, 1), (Short, 6), (Body, 2), (Body, 3)]);
}

#[test]
fn only_a_short_request_that_has_waited_alone_gets_new_credit() {
    let is_light_afterwards = |waiters: &[(Lane, u64)]| {
        let account = CpuAccount::default();
        let mut queue = queue_of(&account, waiters);
        for _ in 0..10 {
            account.charge(CREDIT_MAX, 10, queue.clock());
            account.record_cost(SLICE);
        }

        while !queue.next_batch(SLICE, |_, _| true).is_empty() {}
        account.charge(CREDIT_MAX, 10, queue.clock());
        account.is_light(queue.clock())
    };

    assert!(is_light_afterwards(&[(Lane::Short, 0)]));
    assert!(!is_light_afterwards(&[(Lane::Short, 0); 2]));
    assert!(!is_light_afterwards(&[(Lane::Sliced, 0)]));
}

#[test]
fn batch_has_about_one_slice_of_work() {
    for (cost, turns) in [(Duration::ZERO, BATCH_MAX), (SLICE / 4, 4), (SLICE * 10, 1)] {
        let account = CpuAccount::default();
        account.record_cost(cost);
        let mut queue = queue_of(&account, &[(Lane::Short, 0); 100]);
        assert_eq!(queue.next_batch(SLICE, |_, _| true).len(), turns);
    }
}

#[test]
fn operations_of_a_flow_take_turns_and_one_that_may_not_run_keeps_its_order() {
    let account = CpuAccount::default();
    let mut queue = FairQueue::new();
    for (operation, rank) in [(1, 1), (1, 2), (2, 3), (2, 4), (3, 5), (3, 6)] {
        let ticket = queue.ticket(Lane::Short, rank).for_operation(Operation(operation));
        queue.insert(&account, 10, ticket, rank);
    }

    let is_not_second = |_: &CpuAccount, operation| operation != Operation(2);
    assert_eq!(queue.next_batch(SLICE, is_not_second), [1, 5, 2, 6]);
    assert!(!queue.has_waiter(is_not_second));
    assert_eq!(queue.next_batch(SLICE, |_, _| true), [3, 4]);
}
