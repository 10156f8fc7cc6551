//! Tests that concurrent reads and writes of weights are linearizable while nodes fail.

use crate::traffic;
use gslb_tests::cluster::Cluster;
use gslb_tests::history::{self, Operation, RegisterOp};
use gslb_tests::registers::{Client, Register, Registers, first};
use gslb_tests::wait;

const REGISTERS: [Register; 2] = [Register::region("fra"), Register::region("iad")];
const CLIENTS: usize = 3;
/// Total number of operations, shared among all clients. A client whose node is frozen performs fewer operations than
/// the others.
const STEPS: usize = 210;
/// Number of operations, over all clients, between two disturbances.
const STEPS_BETWEEN_DISTURBANCES: usize = 25;

#[test]
fn weights_are_linearizable_while_leaders_die_and_freeze() {
    let mut cluster = traffic::cluster(3);
    let mut turn = 0;
    check_with_disturbance(&mut cluster, |cluster, pass| {
        let leader = cluster.leader();
        let node = &mut cluster.nodes[leader];
        turn += 1;
        if turn % 2 == 1 {
            node.kill();
            pass();
            node.start();
        } else {
            // Freeze the node. By the time it resumes, another node is the leader, so the resumed node must not answer
            // from its outdated state.
            node.process().signal("STOP");
            pass();
            node.process().signal("CONT");
        }
    });
}

/// Runs clients that set and read weights, calls `disturb` repeatedly, and checks that the history is linearizable.
///
/// `disturb` injects a failure and repairs it. In between, it calls its second argument, which waits until the clients
/// have made progress.
pub(crate) fn check_with_disturbance(
    cluster: &mut Cluster,
    mut disturb: impl FnMut(&mut Cluster, &dyn Fn()),
) {
    let registers = Registers::new(&REGISTERS);
    let operators: Vec<_> = (0..CLIENTS).map(|number| first(cluster, number)).collect();
    std::thread::scope(|scope| {
        for (number, operator) in operators.into_iter().enumerate() {
            let registers = &registers;
            scope.spawn(move || {
                let mut client = Client::new(registers, number, operator);
                while registers.done() < STEPS {
                    client.step();
                }
            });
        }
        let pass = |steps: usize| {
            let until = (registers.done() + steps).min(STEPS);
            wait::until_true("the clients to make progress", || registers.done() >= until);
        };
        while registers.done() + 2 * STEPS_BETWEEN_DISTURBANCES <= STEPS {
            pass(STEPS_BETWEEN_DISTURBANCES);
            disturb(cluster, &|| pass(STEPS_BETWEEN_DISTURBANCES));
        }
    });
    for (number, register) in REGISTERS.iter().enumerate() {
        let mut history = registers.history(number);
        let took = history
            .iter()
            .filter(|o| matches!(o.action, RegisterOp::Swap { succeeded: Some(true), .. }));
        assert!(took.count() > 0, "no swap of {register:?} succeeded");
        if let Err(reason) = history::check(&history) {
            panic!("{register:?}: {reason}\n{}", cluster.logs());
        }
        // Verify the checker: the same history with one stale read must fail.
        let reads = |o: &&mut Operation| matches!(o.action, RegisterOp::Read(Some(_)));
        let old = history.iter_mut().filter(reads).min_by_key(|o| o.from).unwrap().action;
        let late = history.iter_mut().filter(reads).max_by_key(|o| o.from).unwrap();
        assert_ne!(late.action, old, "too few operations on {register:?}");
        late.action = old;
        assert!(
            history::check(&history).is_err(),
            "the checker missed a stale read of {register:?}"
        );
    }
}
