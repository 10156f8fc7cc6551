//! Encodes a value in the log database as a checksum followed by the value's bytes.
//!
//! redb verifies its pages only during a repair or a full check, so each value has its own CRC-32. The checksum of a
//! log entry also covers its index, which detects a value stored under the wrong key.

use crate::raft::transport::wire::Wire;
use crate::raft::types::Entry;

const CRC_LEN: usize = 4;

pub(in crate::raft) fn seal_entry(entry: &Entry) -> Result<Vec<u8>, String> {
    let term = entry.log_id.leader_id.term;
    let mut value = vec![0; CRC_LEN];
    // The term precedes the encoded entry, so that the checksum can be verified before the entry is decoded.
    value.extend_from_slice(&term.to_le_bytes());
    let mut value = entry.encode_appending(value).map_err(|error| error.to_string())?;
    if let Some((crc, content)) = value.split_first_chunk_mut::<CRC_LEN>() {
        *crc = checksum(&entry_context(entry.log_id.index, term), content).to_le_bytes();
    }
    Ok(value)
}

/// Decodes a stored log entry. Fails if its index, term or bytes are corrupt.
pub(in crate::raft) fn open_entry(index: u64, value: &[u8]) -> Result<Entry, String> {
    let damaged = || format!("entry {index}: its checksum does not match");
    let term = value.get(CRC_LEN..CRC_LEN + 8).ok_or_else(damaged)?;
    let term = u64::from_le_bytes(term.try_into().map_err(|_| damaged())?);
    let content = open(&entry_context(index, term), value).ok_or_else(damaged)?;
    let body = content.get(8..).ok_or_else(damaged)?;
    let entry = Entry::decode(body).map_err(|error| format!("entry {index}: {error}"))?;
    if entry.log_id.index != index || entry.log_id.leader_id.term != term {
        return Err(format!("entry {index}: it is labelled {}", entry.log_id));
    }
    Ok(entry)
}

pub(in crate::raft) fn seal_meta(name: &str, body: &[u8]) -> Vec<u8> {
    [&checksum(name.as_bytes(), body).to_le_bytes(), body].concat()
}

pub(in crate::raft) fn open_meta<'a>(name: &str, value: &'a [u8]) -> Result<&'a [u8], String> {
    open(name.as_bytes(), value).ok_or_else(|| format!("\"{name}\": its checksum does not match"))
}

fn entry_context(index: u64, term: u64) -> [u8; 16] {
    let mut context = [0; 16];
    let (first, second) = context.split_at_mut(8);
    first.copy_from_slice(&index.to_le_bytes());
    second.copy_from_slice(&term.to_le_bytes());
    context
}

fn open<'a>(context: &[u8], value: &'a [u8]) -> Option<&'a [u8]> {
    let (crc, content) = value.split_first_chunk::<CRC_LEN>()?;
    (u32::from_le_bytes(*crc) == checksum(context, content)).then_some(content)
}

fn checksum(context: &[u8], content: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(context);
    hasher.update(content);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{LeaderId, LogData, LogId};
    use openraft::EntryPayload;

    #[test]
    fn corruption_and_wrong_index_are_detected() {
        let log_id = LogId { leader_id: LeaderId { term: 2, node_id: 1 }, index: 7 };
        let payload = EntryPayload::Normal(LogData(b"hello".to_vec().into()));
        let entry = Entry { log_id, payload };
        let value = seal_entry(&entry).unwrap();
        assert_eq!(open_entry(7, &value).unwrap(), entry);
        assert!(open_entry(8, &value).is_err());
        for bit in 0..value.len() * 8 {
            let mut damaged = value.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert!(open_entry(7, &damaged).is_err(), "bit {bit}");
        }
        for len in 0..value.len() {
            assert!(open_entry(7, &value[..len]).is_err(), "length {len}");
        }
    }
}
