//! The dry run on the leader: what cannot be served, or comes too early, is never committed.

use geo::PlaceTable;
use gslb_consensus::raft::Gate;
use gslb_data_path::compile::Compiler;
use gslb_state::{Command, Proposal, RefusalCode, Reply, State};
use std::sync::Arc;
use tokio::sync::watch;

use super::compiling::Compiling;
use super::place_tables::PlaceTables;

/// Refuses what must not be committed by this state; the state itself refuses the rest.
pub(super) fn trial(tables: watch::Receiver<PlaceTables>, compiling: Compiling) -> Gate {
    Arc::new(move |state: &State, proposal: &Proposal| match &proposal.command {
        Command::PutConfig(_) | Command::PutStaged(_) | Command::Revert(_) => {
            state.check_something_moves(proposal)?;
            let next = state.tried(proposal)?;
            let table = Arc::clone(tables.borrow().of(&next));
            compiling.try_next(&next, &table).map_err(|fault| unservable("configuration", &fault))
        }
        Command::PutTransfer(put) => {
            let next = state.tried(proposal)?;
            let table = Arc::clone(tables.borrow().of(&next));
            let tried = match next.transferred_zone_alone(state, &put.zone) {
                Some(alone) if alone.dnssec.is_empty() => try_alone(&alone, &table),
                _ => compiling.try_next(&next, &table),
            };
            tried.map_err(|fault| unservable("zone", &fault))
        }
        // Number 1 is the founder's, which records itself once it leads.
        Command::AddNode(_) | Command::AddObserver(_) if state.nodes.is_empty() => {
            let what = "the first node is still starting: try again in a moment";
            Err(Reply::refused(RefusalCode::Conflict, what))
        }
        // The others change numbers within what is compiled already.
        _ => state.check_something_moves(proposal),
    })
}

fn try_alone(alone: &State, table: &Arc<PlaceTable>) -> Result<(), String> {
    Compiler::new(0).compile(alone, table).map(drop).map_err(|fault| fault.to_string())
}

fn unservable(what: &str, fault: &str) -> Reply {
    Reply::refused(RefusalCode::Invalid, format!("this {what} cannot be served: {fault}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::zone_keys::Keyring;
    use crate::probe::declared;
    use gslb_state::NodeRecord;
    use gslb_state::command::{PutConfig, SetOverride};

    fn gate() -> Gate {
        let tables = watch::Sender::new(PlaceTables::new(geo::PlaceTable::empty())).subscribe();
        trial(tables, Compiling::new(0, Keyring::default()))
    }

    #[test]
    fn no_node_is_added_before_the_founder_has_its_number() {
        let node = NodeRecord { name: "n".into(), raft: "r:1".into(), api: "a:1".into() };
        let mut state = State::default();
        let command = Command::AddNode(node.clone());
        assert!(gate()(&state, &(&command).into()).is_err());
        Arc::make_mut(&mut state.nodes).insert(1, node);
        assert!(gate()(&state, &(&command).into()).is_ok());
    }

    #[test]
    fn a_configuration_with_faults_is_refused_and_a_sound_one_passes() {
        let put = |text: &str| Command::PutConfig(PutConfig::new(declared(text)));
        let state = State::default();
        assert_eq!(gate()(&state, &put("[[regions]]\nid = \"eu\"\n").into()), Ok(()));
        let mut broken = put("");
        if let Command::PutConfig(put) = &mut broken {
            put.expect = Some(7);
        }
        assert!(gate()(&state, &broken.into()).is_err());
    }

    #[test]
    fn a_drain_by_which_nothing_moves_is_refused_before_it_is_in_the_log() {
        let text = "[[zones]]\nname = \"g.example\"\nrecords = \"@ 60 SOA ns h 1 2 3 4 5\\n@ 60 NS ns\\nns 60 A 192.0.2.53\\n\"\n\
                    [[regions]]\nid = \"fra\"\n[[pools]]\nid = \"old\"\n\
                    endpoints = [{ id = \"o1\", region = \"fra\", address = \"192.0.2.1\" }]\n\
                    [[names]]\nname = \"old.g.example\"\npool = \"old\"\n";
        let put = Command::PutConfig(PutConfig::new(declared(text)));
        let state = State::default().tried(put).unwrap();
        let drain = Command::SetOverride(SetOverride {
            target: state.override_target("fra").unwrap(),
            kind: gslb_state::OverrideKind::Drain,
            reason: "test".to_owned(),
            for_ms: Some(60_000),
        });
        assert!(state.tried(&drain).is_ok());
        let Err(Reply::Refused { code, .. }) = gate()(&state, &drain.into()) else {
            panic!("passed")
        };
        assert_eq!(code, RefusalCode::SafetyRule);
    }
}
