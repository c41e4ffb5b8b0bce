// Dataset directories. An input has the names of the files, one per line, then an empty line and the README.
#include <algorithm>
#include <set>
#include <string>

#include "actors/data/read/dataset_layout.h"
#include "core/text/strings.h"
#include "tests/fuzz/target.h"
#include "troupe/errors.h"

namespace troupe::fuzz::dataset_card_target {

void run(std::span<const std::uint8_t> input) {
  std::string text(text_of(input));
  std::size_t end = std::min(text.find("\n\n"), text.size());
  data::DatasetListing listing{"set"};
  for (const std::string& name : text::split(text.substr(0, end), '\n'))
    if (!name.empty()) listing.names.emplace_back(name);
  if (listing.names.empty()) return;
  listing.sizes.assign(listing.names.size(), 1);
  std::multiset<std::size_t> selected;
  std::vector<std::size_t> skipped;
  try {
    listing.configs = data::parse_dataset_card(text.substr(end), "README.md");
    data::detail::Settings settings;
    std::vector<std::string> splits = data::split_names(listing, settings);
    if (splits.empty()) splits.emplace_back();
    for (const std::string& split : splits) {
      settings.split = split;
      data::DatasetSelection selection = data::select_split(listing, settings);
      selected.insert(selection.files.begin(), selection.files.end());
      skipped = selection.skipped;
    }
  } catch (const Failure&) {
    return;
  }
  mark_accepted();
  selected.insert(skipped.begin(), skipped.end());
  for (std::size_t i = 0; i < listing.names.size(); ++i)
    require(selected.count(i) == 1 || (selected.count(i) == 0 && listing.configs.size() > 1),
            "each file is in one split, is reported as skipped, or belongs to another configuration");
}

std::vector<Input> seeds() {
  return {
      input_of("train1.jsonl\ndev.jsonl.gz\ntesting/a.jsonl\nstats.json\n_SUCCESS\nrun.log"),
      input_of("data/train-00000-of-00001.parquet\ndata/test_sft-00000-of-00002.parquet\nREADME.md"),
      input_of("train/data-00000-of-00001.arrow\ntrain/state.json\nother/data-00000-of-00001.arrow"),
      input_of("a/pool.csv\na/rest.csv\nb/train.csv\n\n---\nconfigs:\n- config_name: a\n  default: true\n"
               "  data_files:\n  - {split: train, path: a/p*}\n  - split: test\n    path: ['**/rest.csv']\n"
               "- {config_name: b, data_dir: b}\n---\n")};
}

const bool kIsRegistered = register_target({"dataset_card", run, seeds});

}  // namespace troupe::fuzz::dataset_card_target
