# A task for lm-evaluation-harness: the right subject must be the most likely of the five.
task: subject_choice
dataset_path: json
dataset_kwargs: {data_files: {test: out/trl/data/test.jsonl}}
test_split: test
output_type: multiple_choice
description: "{{messages[0].content}}"
doc_to_text: "{{messages[1].content}}"
doc_to_choice: [language, networking, company, mathematics, storage]
doc_to_target: "{{messages[2].content}}"
target_delimiter: ""
metric_list: [{metric: acc, aggregation: mean, higher_is_better: true}]
