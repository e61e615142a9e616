//! Reading and writing files.

use evaluation_consistency::{
    Analysis, Isolation, MAX_ENTRY_BYTES, Model, Options, Validity, Writer, check, read,
};

use crate::{
    database::{Behaviour, MODELS, Random, Simulation},
    events, judge, names, options_with,
};

fn judge_file(file: &[u8], model: Model) -> Analysis {
    let history = read(file).unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(file)));
    check(&history, model, &Options::default()).expect("it fits the model")
}

/// The same stale read.
const FILES: [&str; 7] = [
    "INFO  jepsen.core - Worker 0 starting\nINFO  jepsen.util - 0\t:invoke\t:write\t1\nINFO  jepsen.util - :nemesis\t:info\t:start\t\"Cut off {\nINFO  jepsen.util - 0\t:ok\t:write\t1\nINFO  jepsen.util - 1\t:invoke\t:read\tnil\nINFO  jepsen.util - 1\t:ok\t:read\tnil\n",
    "[2020-01-01 12:00:00,123] worker 0: 0 :invoke :write 1\n0   :ok     :write  1\n1 :invoke :read nil\n1 :ok :read nil\n {:valid? false, :op {:process 1, :type :ok :f :read}}",
    r#"{:process 0, :type :invoke, :f :write, :value 1N}
       {:process :nemesis, :type :invoke, :f :start, :value {["n1" "n2"] #{"n3"}, "n1" :killed}}
       {:process 0, :type :ok, :f :write, :value 1, :error #error {:via [{:at [a.B$c <init> "B.java" -1]}]
          :data #object[java.net.Socket 0x1f "a \"b\"\n"] :more [\a \) \newline 1/3 ##Inf #"a\d" #'a/b #:a{:b 1.5M}]}}
       {:process 1, :type :invoke, :f :read} {:process 1, :type :ok, :f :read, :value nil}"#,
    "; A comment.\n({:process 0 :type :invoke :f :write :value 1} ; Another (\n {:process 0 :type :ok :f :write :value 1} #_{:process 0}\n {:process 1 :type :invoke :f :read #_ :left-out} {:process 1 :type :ok :f :read})",
    "[#jepsen.history.Op{:index 0, :time -1, :process 0, :type :invoke, :f :write, :value 1},\n#jepsen.history.Op{:process 0, :type :ok, :f :write, :value 1},\n#op {:process 1, :type :invoke, :f :read}, #op {:process 1, :type :ok, :f :read, :at #inst \"2020\"}]",
    r#"{"process":0,"type":"invoke","f":"write","value":"\ud83d\ude00"}
       {"process":"nemesis","type":"info","f":"start","value":true}
       {"process":0,"type":"ok","f":"write","value":1e0}
       {"process":1,"type":"invoke","f":"read","value":null}
       {"process":1,"type":"ok","f":"read","value":null}"#,
    r#"[ { "process" : 0, "type": "invoke", "f": "write", "value": 1 },
         { "process" : 0, "type": "ok", "f": "write", "value": 1 },
         { "process" : "1", "type": ":invoke", "f": ":read" }, { "process" : 1, "type": "ok", "f": "read" } ]"#,
];

#[test]
fn every_format_is_read_in_every_encoding() {
    for file in FILES {
        let windows = format!("\u{feff}{}", file.replace('\n', "\r\n"));
        let utf16 =
            |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        let wide = [utf16(&windows, u16::to_le_bytes), utf16(&windows, u16::to_be_bytes)];
        for bytes in [file.into(), windows.into_bytes()].into_iter().chain(wide) {
            let analysis = judge_file(&bytes, Model::CasRegister);
            assert_eq!(analysis.summary, "not linearizable (1); 2 of 2 operations checked", "{file}");
        }
    }
    assert!(
        judge_file(FILES[5].as_bytes(), Model::CasRegister).anomalies[0].operations[0].text.contains('😀')
    );
}

#[test]
fn another_encoding_is_refused_with_its_place() {
    for (bytes, place) in [(&b"{}\n\"caf\xe9\""[..], "line 2: column 5"), (b"{\0}\0", "line 1: column 2")] {
        let refused = read(bytes).unwrap_err().to_string();
        assert!(refused.starts_with(&format!("{place} is neither UTF-8")), "{refused}");
    }
}

#[test]
fn transactions_need_no_function_and_no_invocations() {
    let file = "{:process 0 :type :ok :value [[:append :x 1]]} {:process 0 :type :ok :value [[:r :x []]]}";
    assert_eq!(judge_file(file.as_bytes(), Model::ListAppend).validity, Validity::Valid);
    assert_eq!(names(&judge_file(file.replace("[]", "[2]").as_bytes(), Model::ListAppend)), ["unexpected"]);
}

#[test]
fn an_error_names_its_line() {
    let first = "{:process 0 :type :invoke :f :read}\n";
    for (rest, expected) in [
        ("{:process 0 :type :ok\n:f :read", "line 2: a `}` is missing"),
        ("{:process 0 :type :ok :f \"read}\n\n", "line 2: a string has no closing quote"),
        ("\n{:process 0 :type}", "line 3: unexpected `}`"),
        ("{:process 0 :type :done}", "line 2: `type` must be invoke, ok, fail or info, not \"done\""),
        ("{:type :ok}", "line 2: an event needs a `process`"),
        ("{:process :a :type :ok}", "line 2: `process` must be a number or nemesis, not \"a\""),
        ("17", "line 2: an event must be a map, not 17"),
        ("[", "line 2: the file ends before its `]`"),
        (first, "line 2: process 0 invokes an operation before its previous one has completed"),
        (&"[".repeat(100_000), "line 2: a value is nested more than 100 levels deep"),
        (&"#_".repeat(100_000), "line 2: a value is nested more than 100 levels deep"),
        (
            &format!("{{:value [{}]}}", "{1 1}".repeat(300_000)),
            "line 2: an entry has too many values: they would take more than 192 MiB",
        ),
        (&"#a ".repeat(100_000), "line 2: a value is nested more than 100 levels deep"),
        (
            &format!("{{:value \"{}\"}}", "a".repeat(MAX_ENTRY_BYTES)),
            "line 2: an entry is longer than 33554432 bytes",
        ),
    ] {
        assert_eq!(read(format!("{first}{rest}").as_bytes()).unwrap_err().to_string(), expected);
    }
    assert!(read(&b"Dear diary"[..]).unwrap_err().to_string().starts_with("this is not EDN"));
}

#[test]
fn what_is_written_is_read_back() {
    for model in MODELS {
        let history = events(Simulation::new(model, Behaviour::Overwrites, 3));
        let expected = judge(&history, model, Isolation::default());
        assert_eq!(expected.validity, Validity::Invalid, "{model}");
        for write in [Writer::write_edn, Writer::write_json] {
            let (mut writer, mut file) = (Writer::default(), Vec::new());
            history.iter().for_each(|event| write(&mut writer, &mut file, event).unwrap());
            assert_eq!(judge_file(&file, model), expected);
        }
    }
}

#[test]
fn lines_are_as_the_other_tools_expect_them() {
    let first =
        |model, write: fn(&mut Writer, &mut Vec<u8>, &_) -> std::io::Result<()>, f: &str, value: &str| {
            let mut event = events(Simulation::new(model, Behaviour::Atomic, 0)).remove(0);
            (event.process, event.time, event.node) = (1, Some(2), Some("n3".into()));
            (event.f, event.value, event.key) =
                (f.into(), value.parse().unwrap(), event.key.map(|_| "k".into()));
            let mut line = Vec::new();
            write(&mut Writer::default(), &mut line, &event).unwrap();
            String::from_utf8(line).unwrap()
        };
    for (model, f, value, expected) in [
        (
            Model::ListAppend,
            "txn",
            r#"[["append","r",1],["r",2,null]]"#,
            r#":value [[:append "r" 1] [:r 2 nil]]"#,
        ),
        (Model::CasRegister, "cas", "[1,2]", r#":value ["k" [1 2]]"#),
        (Model::KeyValue, "put", r#""a\"""#, r#":key "k", :value "a\"""#),
        (Model::Bank, "read", r#"{"0":1,"a b":2,"to":3}"#, r#":value {0 1, "a b" 2, :to 3}"#),
    ] {
        let expected =
            format!("{{:index 0, :time 2, :process 1, :type :invoke, :f :{f}, {expected}, :node \"n3\"}}\n");
        assert_eq!(first(model, Writer::write_edn, f, value), expected);
    }
    assert_eq!(
        first(Model::KeyValue, Writer::write_porcupine, "get", "null"),
        "{:process 1, :type :invoke, :f :get, :key \"k\", :value nil}\n"
    );
}

#[test]
fn a_damaged_file_is_judged_or_refused() {
    const DAMAGE: &[u8] = b"0123456789012345{}[]()\"\\#_:; \n-u\xff\xc3";
    let (mut random, mut outcomes) = (Random(0), [0; 2]);
    let mut files: Vec<_> = FILES.iter().map(|file| (Model::CasRegister, file.as_bytes().to_vec())).collect();
    for model in MODELS {
        let (mut writer, mut file) = (Writer::default(), Vec::new());
        let simulation = Simulation { operations: 8, ..Simulation::new(model, Behaviour::Atomic, 0) };
        simulation.run(|event| writer.write_edn(&mut file, &event).unwrap());
        files.push((model, file));
    }
    for (model, file) in files.iter().cycle().take(6_000) {
        let mut file = file.clone();
        for _ in 0..=random.below(2) {
            let at = random.below(file.len() as u64) as usize;
            file[at] = DAMAGE[random.below(DAMAGE.len() as u64) as usize];
        }
        let analysis =
            read(&file[..]).ok().and_then(|history| check(&history, *model, &Options::default()).ok());
        outcomes[usize::from(analysis.is_some())] += 1;
        assert!(
            analysis.iter().flat_map(|one| &one.anomalies).all(|anomaly| anomaly.svg().ends_with("</svg>"))
        );
    }
    assert!(outcomes.iter().all(|count| *count > 500), "{outcomes:?}");
}

#[test]
fn transactions_need_neither_invocations_nor_processes() {
    let anomalies = |text: &str, level: &str| {
        let options = options_with(|it| it.isolation = level.parse().unwrap());
        names(&check(&read(text.as_bytes()).unwrap(), Model::RwRegister, &options).unwrap())
    };
    let bare = "{:process 0 :type :ok :value [[:w :x 1]]} {:process 0 :type :ok :value [[:r :x nil]]}";
    for text in [bare, &format!("{{:process 0 :type :invoke :value [[:w :x 1]]}} {bare}")] {
        assert_eq!(anomalies(text, "strong-session-serializable"), ["G-single-process"]);
        assert!(anomalies(text, "strict-serializable").is_empty());
        assert!(anomalies(&text.replace(":process 0", ""), "strong-session-serializable").is_empty());
    }
}
