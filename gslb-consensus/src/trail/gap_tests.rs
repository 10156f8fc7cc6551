//! Tests that missing audit records are fetched page by page for any file layout, and that forged records are rejected.

use super::gap;
use super::tests::{checked, entries, grow};
use super::writer::Writer;
use super::{FillError, Trail, insert, line, read};
use gslb_state::audit_retention::Cutoff;
use gslb_state::{Audit, AuditEntry};
use std::assert_matches;
use std::fs;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;

/// Builds a chain of `records` audit records. Returns all records, and the state's audit log with only the newest
/// records.
pub(super) fn chain(records: u64) -> (Vec<Arc<AuditEntry>>, Audit) {
    let (mut audit, mut all) = (Audit::default(), Vec::new());
    for _ in 0..records {
        grow(&mut audit, 1);
        all.extend(audit.entries.back().cloned());
    }
    (all, audit)
}

pub(super) fn trail(entries: &[Arc<AuditEntry>], file_bytes: u64) -> (TempDir, Trail) {
    let dir = tempfile::tempdir().unwrap();
    let mut writer = Writer::open(dir.path().to_path_buf()).unwrap().with_files_of(file_bytes);
    for part in entries.chunks(70) {
        writer.append(part).unwrap();
    }
    let trail = Trail::open(dir.path()).unwrap();
    (dir, trail)
}

/// Writes all records into one file, like older versions that did not start a new file after a gap.
fn in_one_file(entries: &[Arc<AuditEntry>]) -> (TempDir, Trail) {
    let dir = tempfile::tempdir().unwrap();
    let lines: String = entries.iter().map(|entry| line::write(entry).unwrap()).collect();
    fs::write(read::path(dir.path(), 1), line::head(false) + &lines).unwrap();
    let trail = Trail::open(dir.path()).unwrap();
    (dir, trail)
}

/// Fills every gap from a complete audit trail, and returns the number of pages fetched.
pub(super) async fn fill(own: &Trail, from: &Trail, cutoff: Cutoff) -> usize {
    let mut pages = 0;
    for found in own.gaps(cutoff).await.unwrap() {
        let mut gap = Some(found);
        while let Some(open) = gap {
            let page = from.page(open.first..=open.last, open.hash).await.unwrap();
            gap = own.fill(open, page).await.unwrap();
            pages += 1;
        }
    }
    pages
}

pub(super) fn numbers(dir: &Path) -> Vec<u64> {
    let all = read::newest(dir, 0, usize::MAX).unwrap();
    all.iter().map(|entry| entry.number).collect()
}

#[tokio::test(start_paused = true)]
async fn gaps_are_filled_from_complete_trail() {
    let (all, audit) = chain(1_600);
    let (_whole, other) = trail(&all, 100_000);
    let parts = |ranges: &[(usize, usize)]| -> Vec<Arc<AuditEntry>> {
        ranges.iter().flat_map(|(from, to)| all[*from..*to].to_vec()).collect()
    };
    for ranges in [
        // Each case lists the ranges of records that the node holds. The five cases are: one absence, two absences, a
        // late join, a late join with an absence, and only the newest records.
        &[(0, 50), (1_100, 1_600)][..],
        &[(0, 50), (300, 320), (1_100, 1_600)],
        &[(800, 1_600)],
        &[(300, 350), (900, 1_600)],
        &[(1_500, 1_600)],
    ] {
        let stored = parts(ranges);
        let both = [trail(&stored, 60_000), trail(&stored, 1 << 20), in_one_file(&stored)];
        for (number, (dir, own)) in both.into_iter().enumerate() {
            let case = format!("{ranges:?} as {number}");
            assert!(!own.gaps(Cutoff::default()).await.unwrap().is_empty(), "{case}");
            assert!(fill(&own, &other, Cutoff::default()).await >= 2, "{case}: pages are bounded");
            assert_eq!(own.gaps(Cutoff::default()).await.unwrap(), [], "{case}");
            assert!(numbers(dir.path()).into_iter().eq(1..=1_600), "{case}");
            let verdict = checked(dir.path(), &audit);
            assert_eq!((verdict.broken, verdict.records), (None, 1_600), "{case}");
            // New records can still be appended after the gaps are filled.
            let mut later = audit.clone();
            grow(&mut later, 3);
            own.append_for_test(&entries(&later));
            let verdict = checked(dir.path(), &later);
            assert_eq!((verdict.broken, verdict.records), (None, 1_603), "{case}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn forged_page_is_refused_and_not_written() {
    let (all, _) = chain(300);
    let (_whole, other) = trail(&all, 1 << 20);
    let stored: Vec<_> = all[..20].iter().chain(&all[120..]).cloned().collect();
    let (dir, own) = trail(&stored, 1 << 20);
    let open = own.gaps(Cutoff::default()).await.unwrap().remove(0);
    assert_eq!(open.to_string(), "records 21 to 120");
    let page = other.page(open.first..=open.last, open.hash).await.unwrap();
    let good: Vec<AuditEntry> =
        read::lines(&page).into_iter().map(|(_, record)| record.unwrap()).collect();
    let written = |entries: &[AuditEntry]| -> Vec<u8> {
        let lines: String = entries.iter().map(|entry| line::write(entry).unwrap()).collect();
        (line::head(false) + &lines).into_bytes()
    };
    let lower = 120 - good.len() as u64 + 1;
    assert_eq!(lower, 21, "this gap is one page");
    let mut forgeries: Vec<(&str, Vec<AuditEntry>)> = vec![("nothing", Vec::new())];
    for position in [0, 40, good.len() - 1] {
        let changes: [fn(&mut AuditEntry); 3] =
            [|e| e.actor.push('x'), |e| e.previous[0] ^= 1, |e| e.number += 1];
        for change in changes {
            let mut forged = good.clone();
            change(&mut forged[position]);
            forgeries.push(("changed", forged.clone()));
            // Also forge a matching hash, and relink all later records to the forged record.
            for next in position..forged.len() {
                if next > position {
                    forged[next].previous = forged[next - 1].hash;
                }
                forged[next].hash = forged[next].computed_hash();
            }
            forgeries.push(("made to fit", forged));
        }
    }
    forgeries.push(("one left out", [&good[..40], &good[41..]].concat()));
    forgeries.push(("too few above", good[..50].to_vec()));
    forgeries.push(("more than is missing", [&[AuditEntry::clone(&all[19])], &good[..]].concat()));
    let before = numbers(dir.path());
    for (case, forged) in forgeries {
        let refused = own.fill(open.clone(), written(&forged)).await;
        assert!(matches!(refused, Err(FillError::Forged(_))), "{case}: {refused:?}");
    }
    for garbage in [&b"no record\n"[..], &page[..page.len() / 2], b""] {
        let refused = own.fill(open.clone(), garbage.to_vec()).await;
        assert_matches!(refused, Err(FillError::Forged(_)));
    }
    assert_eq!(numbers(dir.path()), before);
    assert_eq!(own.fill(open, page).await.unwrap(), None);
    assert!(numbers(dir.path()).into_iter().eq(1..=300));
}

#[tokio::test(start_paused = true)]
async fn page_must_link_to_local_records() {
    let (all, _) = chain(300);
    let (_whole, other) = trail(&all, 1 << 20);
    // The local records before the gap come from a separate, forged chain, so the fetched records must fail to link to
    // them.
    let mut foreign = Audit::default();
    (0..20).for_each(|index| {
        foreign.add(AuditEntry { index, actor: "eve".to_owned(), ..AuditEntry::default() });
    });
    let stored: Vec<_> = entries(&foreign).into_iter().chain(all[120..].to_vec()).collect();
    let (_dir, own) = in_one_file(&stored);
    let open = own.gaps(Cutoff::default()).await.unwrap().remove(0);
    let page = other.page(open.first..=open.last, open.hash).await.unwrap();
    let refused = own.fill(open, page).await.unwrap_err().to_string();
    assert!(refused.contains("record 21 does not continue the local records"), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn page_requires_matching_number_and_hash() {
    let (all, _) = chain(40);
    let (_dir, own) = trail(&all, 1 << 20);
    let mut other = all[9].hash;
    other[0] ^= 1;
    assert!(own.page(1..=10, other).await.unwrap().is_empty());
    assert!(own.page(1..=11, all[9].hash).await.unwrap().is_empty());
    assert!(own.page(1..=99, all[9].hash).await.unwrap().is_empty());
    let page = own.page(1..=10, all[9].hash).await.unwrap();
    let returned: Vec<u64> =
        read::lines(&page).into_iter().map(|(_, r)| r.unwrap().number).collect();
    assert!(returned.into_iter().eq(1..=10));
}

#[tokio::test(start_paused = true)]
async fn page_skips_records_abandoned_by_restore() {
    let (all, mut audit) = chain(30);
    // A restored cluster continues the chain after record 20.
    audit.entries.truncate(20);
    (audit.count, audit.head) = (20, all[19].hash);
    for index in 0..10 {
        audit.add(AuditEntry { history: 1, index, ..AuditEntry::default() });
    }
    let later: Vec<_> = audit.after(20).cloned().collect();
    let stored: Vec<_> = all.iter().chain(&later).cloned().collect();
    let (_dir, own) = in_one_file(&stored);
    assert_eq!(own.gaps(Cutoff::default()).await.unwrap(), []);
    let page = own.page(1..=30, audit.head).await.unwrap();
    let returned = read::lines(&page).into_iter().map(|(_, record)| record.unwrap());
    assert!(returned.eq(audit.entries.iter().map(|entry| AuditEntry::clone(entry))));
}

#[test]
fn interrupted_split_is_completed_on_open() {
    let (all, _) = chain(30);
    let stored: Vec<_> = all[..10].iter().chain(&all[20..]).cloned().collect();
    let (whole, _) = in_one_file(&stored);
    let path = read::path(whole.path(), 1);
    let text = fs::read_to_string(&path).unwrap();
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    let tail = line::head(false) + &lines[11..].concat();
    // Simulate a crash at three points while a file is split: while its second half is being copied, before the
    // original is truncated, and before the copy is renamed.
    let steps: [(&str, &str, &str); 3] = [
        ("part", &tail[..tail.len() / 2], &text),
        ("tail", &tail, &text),
        ("tail", &tail, &lines[..11].concat()),
    ];
    for (extension, copied, left) in steps {
        let dir = tempfile::tempdir().unwrap();
        fs::write(read::path(dir.path(), 1), left).unwrap();
        fs::write(read::path(dir.path(), 10_001).with_extension(extension), copied).unwrap();
        let mut writer = Writer::open(dir.path().to_path_buf()).unwrap();
        assert!(numbers(dir.path()).into_iter().eq((1..=10).chain(21..=30)), "{extension}");
        assert!(writer.end().holds(&all[29]) && fs::read_dir(dir.path()).unwrap().count() <= 2);
        let open = gap::find(dir.path(), Cutoff::default()).unwrap().remove(0);
        let missing: Vec<_> = all[10..20].iter().map(|e| AuditEntry::clone(e)).collect();
        writer.insert(&open, &missing).unwrap();
        assert!(numbers(dir.path()).into_iter().eq(1..=30), "{extension}");
    }
}

#[test]
fn partly_renumbered_files_stay_in_order() {
    let (all, _) = chain(300);
    let (dir, _) = trail(&all[100..], 5_000);
    let files = read::files(dir.path()).unwrap();
    assert!(files.len() > 3, "{files:?}");
    let newest = files.len() - 2;
    for (number, path) in files.iter().skip(newest) {
        fs::rename(path, read::path(dir.path(), number + 10_000)).unwrap();
    }
    let mut writer = Writer::open(dir.path().to_path_buf()).unwrap();
    let open = gap::find(dir.path(), Cutoff::default()).unwrap().remove(0);
    let missing: Vec<_> = all[..100].iter().map(|e| AuditEntry::clone(e)).collect();
    writer.insert(&open, &missing).unwrap();
    writer.append(&all).unwrap();
    assert!(numbers(dir.path()).into_iter().eq(1..=300));
    insert::finish(dir.path()).unwrap();
}
