//! The format of the query log: one JSON object per line.

use super::writer::Format;
use gslb_clock as clock;
use gslb_data_path::wire::code::{option, rcode};
use gslb_data_path::wire::header::{LENGTH, TC};
use gslb_data_path::wire::last_opt::LastOpt;
use gslb_data_path::wire::name;
use gslb_data_path::wire::subnet::ClientSubnet;
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::DnsName;
use gslb_model::zone::type_mnemonic;
use gslb_serve::{Exchange, Protocol};
use hickory_proto::op::Message;
use hickory_proto::rr::RData;
use jiff::Timestamp;
use serde::Serialize;
use std::net::IpAddr;

pub(super) struct Lines {
    pub(super) sample: u32,
}

#[derive(Serialize)]
struct Line {
    time: String,
    client: IpAddr,
    port: u16,
    transport: &'static str,
    #[serde(flatten)]
    question: Option<Question>,
    #[serde(skip_serializing_if = "Option::is_none")]
    subnet: Option<String>,
    #[serde(flatten)]
    answer: Option<Answer>,
    sample: u32,
}

#[derive(Serialize)]
struct Question {
    name: DnsName,
    #[serde(rename = "type")]
    qtype: String,
}

#[derive(Serialize)]
struct Answer {
    rcode: String,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    truncated: bool,
    /// The addresses and CNAME targets in the answer, which are the records that steering chooses.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    answers: Vec<String>,
}

impl Format for Lines {
    fn exchange(&self, exchange: &Exchange<'_>, out: &mut Vec<u8>) {
        let line = Line {
            time: time(exchange.time_ms),
            client: exchange.client.ip(),
            port: exchange.client.port(),
            transport: match exchange.transport {
                Protocol::Udp => "udp",
                Protocol::Tcp => "tcp",
                Protocol::Tls => "tls",
            },
            question: question(exchange.query),
            subnet: subnet(exchange.query),
            answer: answer(exchange.answer),
            sample: self.sample,
        };
        if serde_json::to_writer(&mut *out, &line).is_ok() {
            out.push(b'\n');
        }
    }

    fn dropped(&self, count: u64, out: &mut Vec<u8>) {
        let time = time(clock::unix_ms());
        out.extend(format!("{{\"time\":\"{time}\",\"dropped\":{count}}}\n").as_bytes());
    }
}

fn time(ms: u64) -> String {
    format!("{:.3}", Timestamp::from_millisecond(ms.cast_signed()).unwrap_or_default())
}

fn question(query: &[u8]) -> Option<Question> {
    let bytes = query.get(LENGTH..).filter(|_| query.get(4..6) != Some(&[0, 0]))?;
    let (name, rest) = bytes.split_at_checked(name::length_at_start(bytes)?.0)?;
    let qtype = type_mnemonic(u16::from_be_bytes(*rest.first_chunk()?));
    Some(Question { name: DnsName::from_wire(name).ok()?, qtype })
}

fn subnet(query: &[u8]) -> Option<String> {
    let unsigned = Tsig::find(query).map(|tsig| tsig.without(query));
    let query = unsigned.as_deref().unwrap_or(query);
    let (_, data) =
        LastOpt::find(query)?.options(query).find(|(code, _)| *code == option::SUBNET)?;
    let (address, length) = ClientSubnet::read(data)?.prefix()?;
    Some(format!("{address}/{length}"))
}

fn answer(bytes: &[u8]) -> Option<Answer> {
    let [_, _, high, low] = *bytes.first_chunk()?;
    // Parsing may fail, because hickory rejects some records that a zone may contain.
    let message = Message::from_vec(bytes).ok();
    let code = message
        .as_ref()
        .map_or(u16::from(low & 0x0f), |message| message.metadata.response_code.into());
    let records = message.iter().flat_map(|message| &message.answers).map(|record| &record.data);
    let steered =
        records.filter(|data| matches!(data, RData::A(_) | RData::AAAA(_) | RData::CNAME(_)));
    let answers = steered.map(|data| data.to_string().to_ascii_lowercase()).collect();
    Some(Answer { rcode: rcode::name(code), truncated: high & TC != 0, answers })
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;
    use serde_json::Value;

    const QUERY: &[u8] = b"\0\x07\0\0\0\x01\0\0\0\0\0\x01\x03wWw\x04shop\x07example\0\0\x01\0\x01\
        \0\0\x29\x04\xd0\0\0\0\0\0\x0b\0\x08\0\x07\0\x01\x18\0\xc6\x33\x64";
    const ANSWER: &[u8] =
        b"\0\x07\x84\0\0\x01\0\x01\0\0\0\0\x03wWw\x04shop\x07example\0\0\x01\0\x01\
        \xc0\x0c\0\x01\0\x01\0\0\0\x3c\0\x04\xc0\0\x02\x50";

    pub(in crate::query_log) fn example_exchange() -> Exchange<'static> {
        let client = "[2001:db8::53]:4000".parse().unwrap();
        Exchange { time_ms: 1_500, client, transport: Protocol::Tls, query: QUERY, answer: ANSWER }
    }

    fn line(exchange: &Exchange<'_>) -> String {
        let mut out = Vec::new();
        Lines { sample: 10 }.exchange(exchange, &mut out);
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn line_contains_client_question_and_answer() {
        let start = r#"{"time":"1970-01-01T00:00:01.500Z","client":"2001:db8::53","port":4000,"transport":"tls","#;
        let question = r#""name":"www.shop.example.","type":"A","subnet":"198.51.100.0/24","#;
        let answer = r#""rcode":"NOERROR","answers":["192.0.2.80"],"#;
        assert_eq!(
            line(&example_exchange()),
            format!("{start}{question}{answer}\"sample\":10}}\n")
        );
        let unanswered = Exchange { answer: &[], ..example_exchange() };
        assert_eq!(line(&unanswered), format!("{start}{question}\"sample\":10}}\n"));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(8_259),
            ..ProptestConfig::with_cases(1_000)
        })]

        #[test]
        fn any_query_yields_one_json_line(
            changes in vec((0..ANSWER.len(), any::<u8>()), 1..5),
            length in 12..=QUERY.len(),
        ) {
            let (mut query, mut answer) = (QUERY.to_vec(), ANSWER.to_vec());
            changes.into_iter().for_each(|(at, byte)| (query[at], answer[at]) = (byte, byte));
            let line = line(&Exchange { query: &query[..length], answer: &answer, ..example_exchange() });
            prop_assert_eq!(line.lines().count(), 1);
            let read: Value = serde_json::from_str(&line).unwrap();
            prop_assert!(read["name"].as_str().is_none_or(|name| name.parse::<DnsName>().is_ok()));
        }
    }
}
