# A task for lm-evaluation-harness: the model must answer with the right subject and nothing else.
task: subject_answer
dataset_path: json
dataset_kwargs: {data_files: {test: out/trl/data/test.jsonl}}
test_split: test
output_type: generate_until
description: "{{messages[0].content}}"
doc_to_text: "{{messages[1].content}}"
doc_to_target: "{{messages[2].content}}"
generation_kwargs: {until: ["\n"], max_gen_toks: 16, do_sample: false}
metric_list: [{metric: exact_match, aggregation: mean, higher_is_better: true, ignore_case: true, ignore_punctuation: true}]
