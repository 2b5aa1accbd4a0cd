//! The keyed count and the tumbling sum of bench/README.md as hand-written timely operators on plain hash maps:
//! no checkpoints, no managed state. Usage: anchor keyed|tumbling RECORDS KEYS WORKERS
use rustc_hash::FxHashMap;
use std::{collections::BTreeMap, hint::black_box, time::Instant};
use timely::dataflow::channels::pact::Exchange;
use timely::dataflow::operators::{Operator, Probe};
use timely::dataflow::{InputHandle, ProbeHandle};

type Event = (u64, u64, u64); // key, milliseconds, value

fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d049bb133111eb);
    z ^ (z >> 31)
}

fn main() {
    let args: Vec<String> = std::env::args().collect();
    let number = |i: usize| args[i].parse::<u64>().expect("a number");
    let (tumbling, records, keys, workers) = (args[1] == "tumbling", number(2), number(3), number(4));
    timely::execute(timely::Config::process(workers as usize), move |worker| {
        let mut input = InputHandle::new();
        let probe = ProbeHandle::new();
        worker.dataflow::<u64, _, _>(|scope| {
            let by_key = Exchange::new(|e: &Event| mix(e.0));
            let mut windows: BTreeMap<u64, FxHashMap<u64, u64>> = BTreeMap::new();
            let mut counts: FxHashMap<u64, u64> = FxHashMap::default();
            input
                .to_stream(scope)
                .container::<Vec<Event>>()
                .probe_with(&probe)
                .sink(by_key, "state", move |(input, frontier)| {
                    input.for_each(|_, batch| {
                        for (key, at, value) in batch.drain(..) {
                            if tumbling {
                                *windows.entry(at / 10_000).or_default().entry(key).or_default() += value;
                            } else {
                                *counts.entry(key).or_default() += 1;
                            }
                        }
                    });
                    while let Some(first) = windows.first_entry() {
                        if frontier.less_than(&((first.key() + 1) * 10_000)) {
                            break;
                        }
                        black_box(first.remove().into_values().sum::<u64>());
                    }
                });
        });
        let (share, index) = (records / workers, worker.index() as u64);
        let mut steady = Instant::now();
        for j in 0..share {
            if j == share / 3 {
                steady = Instant::now();
            }
            let (i, at) = (index * share + j, j * workers / 1000);
            input.send((mix(i) % keys, at, i & 1023));
            if j % 16_384 == 0 {
                input.advance_to(at);
                worker.step();
            }
        }
        drop(input);
        while worker.step() {}
        if index == 0 {
            println!("rate={:.0}/s", records as f64 * 2.0 / 3.0 / steady.elapsed().as_secs_f64());
        }
    })
    .expect("timely runs");
}
