#include "actors/data/steps/steps.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <exception>
#include <utility>

#include "actors/data/curate/deduplicator.h"
#include "actors/data/text/normalize.h"
#include "actors/data/text/utf8.h"

namespace troupe::data {
Steps::Steps(const std::vector<detail::Step>& steps, bool are_texts, const Tokenizer* tried)
    : are_texts_(are_texts), tried_(tried) {
  for (const detail::Step& step : steps) {
    bool is_function = step.kind == detail::StepKind::function;
    steps_.push_back({step, is_function ? detail::Function::find(step.function)(step.arguments) : nullptr});
    width_ += digests_of(step);
  }
}

inline bool Steps::is_wanted(std::string& text) {
  for (const Step& step : steps_) {
    if (step.bound) {
      if (!step.bound(text)) return false;
    } else if (step.kind == detail::StepKind::deduplicate) {
      auto hash = XXH3_128bits(text.data(), text.size());
      digests_.push_back({hash.low64, hash.high64});
    } else if (step.kind == detail::StepKind::near) {
      add_sketch(text, step, digests_);
    } else {
      text = tidy(text);
    }
  }
  return !is_blank(text);
}

inline void Steps::add(Block& out) {
  out.ends.push_back(out.text.size());
  if (width_ == 0) return;
  digests_.resize(width_);  // Steps that the text did not reach get zeros.
  out.digests.insert(out.digests.end(), digests_.begin(), digests_.end());
  digests_.clear();
}

void Steps::take(RawRecord& record, Block& out) {
  if (record.problem.empty() && is_blank(record.text)) return;
  ++out.records;
  if (record.problem.empty() && !are_texts_) {
    if (!is_utf8(record.text))
      record.problem = describe_invalid_utf8(record.text);
    else if (record.text.find('\0') != record.text.npos)
      record.problem = "the record contains a NUL byte";
  }
  bool stays = false, has_failed = false;
  try {
    stays = record.problem.empty() && is_wanted(record.text);
  } catch (const std::exception&) {
    has_failed = true;
    record.problem = exception_text();
    if (record.problem.empty()) record.problem = "a pipeline function threw an exception without a message";
  } catch (...) {
    has_failed = true;
    record.problem = "a pipeline function threw an exception that is not a std::exception";
  }
  try {
    if (stays && tried_ != nullptr) (void)tried_->encode(record.text);
  } catch (const InvalidArgument& error) {
    stays = false;
    record.problem = error.error().message;
  }
  if (has_failed && !out.failure) out.failure = {{0, record.line}, record.problem};
  if (stays) {
    out.text += record.text;
    return add(out);
  }
  if (record.problem.empty())
    ++out.filtered;
  else
    out.broken.push_back({{0, record.line}, std::move(record.problem), std::move(record.text)});
  if (digests_.empty()) return;
  out.left_out.push_back(static_cast<std::uint32_t>(out.ends.size()));
  add(out);
}

}  // namespace troupe::data
