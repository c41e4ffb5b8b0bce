// Turns the records of a block into tokens and loss masks. Byte-level BPE runs in C++ wherever that gives the
// ids of transformers, and Python only applies the chat template. Any thread. Errors: those of PythonWorker.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/data/steps/record_work.h"

namespace troupe::data {

struct Encoded {
  std::vector<Token> tokens;
  std::vector<std::uint8_t> loss_mask;  // Empty if all tokens count.
  bool is_chat = false;                 // The template has added the special tokens.
  std::vector<std::string> notes;
};

struct EncodedRecord {
  std::vector<Encoded> examples;  // A conversation has several if its template rewrites earlier turns.
  std::string problem;            // Unless it is empty, the record is malformed.
};

// Returns a result for each record, and adds notes and warnings to the block. See tokenize_records().
std::vector<EncodedRecord> encode_records(const Record& settings, const ObjectRef<std::string>& native,
                                          const NumberedRecords& items, StepResult result);

}  // namespace troupe::data
