// Tokenizes the training and validation data of a run on the cluster.
//
// Any thread. Errors: those of <troupe/records.h>.
#pragma once

#include <optional>
#include <set>

#include "actors/finetune/run/run_tokenizer.h"
#include "troupe/data.h"

namespace troupe::finetune {

struct Dataset {
  data::Prepared rows;
  std::string digest;  // It covers the tokens and masks, but not the locations of the files.
  Json lineage;
  std::int64_t tokens = 0, longest_row = 0;  // Without padding.
  std::int64_t max_token = 0;
  // The added tokens that occur in the rows, that are in the loss, and that end a part of the loss.
  std::set<std::int64_t> added_tokens = {}, added_targets = {}, stop_tokens = {};
  bool has_masks = false;  // Whether some tokens after the first of a document are not in the loss.
};

// Says which records are held out if the settings do not.
struct HoldOut {
  double fraction = 0;
  bool is_truncated = false;  // Only the first records are evaluated, as in the runs of release 0.3.
};

struct Datasets {
  Dataset train;
  std::optional<Dataset> validation;
  HoldOut hold_out = {};
  std::optional<Dataset> with_masks =
      {};  // If all tokens are in the loss, the first records with their masks.
};

// What a resumed run must do as its first start did.
struct DataHistory {
  std::string date;  // The day that the chat template prints, as YYYY-MM-DD.
  std::optional<HoldOut> hold_out = {};
};

Datasets prepare_datasets(const DataConfig& config, const BaseModel& base, const RunTokenizer& tokenizer,
                          const DataHistory& history);

}  // namespace troupe::finetune
