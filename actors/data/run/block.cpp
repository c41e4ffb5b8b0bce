#include "actors/data/run/block.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <mutex>
#include <optional>
#include <utility>

#include "actors/data/curate/sieve.h"
#include "actors/data/run/slices.h"
#include "actors/data/text/normalise.h"
#include "actors/data/text/utf8.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

// The last one stays: the next piece wants the same.
Tokeniser tokeniser_of(const ObjectRef<std::string>& json) {
  static std::mutex mutex;
  static ObjectId last;
  static std::optional<Tokeniser> known;
  std::lock_guard lock(mutex);
  if (!known || last != json.id()) {
    known.emplace(Tokeniser::parse(std::string(*json.get())));
    last = json.id();
  }
  return *known;
}

std::string not_utf8(std::string_view text) {
  std::size_t at = utf8_until(text);
  char byte[8];
  std::snprintf(byte, sizeof byte, "%02X", static_cast<unsigned>(static_cast<unsigned char>(text[at])));
  return "it is no UTF-8: its byte " + std::to_string(at + 1) + " is " + byte +
         ". If the file is in another encoding, name that: ReadOptions().encoding(\"windows-1252\")";
}

class Work {
 public:
  explicit Work(const Plan& plan) : plan_(plan) {
    if (plan.tokeniser) tokeniser_.emplace(tokeniser_of(plan.tokeniser));
    for (const detail::Step& step : plan.steps) width_ += digests_of(step);
  }

  void take(Record&& record, Block& out) {
    if (record.problem.empty() && is_blank(record.text)) return;
    ++out.records;
    if (record.problem.empty() && !is_utf8(record.text)) record.problem = not_utf8(record.text);
    if (record.problem.empty() && record.text.find('\0') != record.text.npos)
      record.problem = "it has a byte 0, which no text has";
    try {
      if (record.problem.empty()) return step(record.text, out);
    } catch (const std::exception& failure) {
      record.problem = failure.what();
    } catch (...) {
      record.problem = "a function has thrown what is no std::exception";
    }
    out.broken.push_back({{}, record.line, std::move(record.problem), std::move(record.text)});
  }

 private:
  void step(std::string& text, Block& out) {
    digests_.clear();
    bool is_wanted = false;
    try {
      is_wanted = take_steps(text);
    } catch (...) {
      leave_out(out);
      throw;
    }
    if (!is_wanted) {
      ++out.filtered;
      return leave_out(out);
    }
    tokeniser_ ? tokeniser_->encode(text, out.tokens) : void(out.text += text);
    add(out);
  }

  bool take_steps(std::string& text) {
    for (const detail::Step& step : plan_.steps) {
      if (step.kind == detail::StepKind::deduplicate) {
        auto hash = XXH3_128bits(text.data(), text.size());
        digests_.push_back({hash.low64, hash.high64});
      } else if (step.kind == detail::StepKind::near) {
        add_bands(text, step, digests_);
      } else if (step.kind == detail::StepKind::tidy) {
        text = tidy(text);
      } else if (!detail::Function::find(step.function)(text)) {
        return false;
      }
    }
    return !is_blank(text);
  }

  void add(Block& out) {
    digests_.resize(width_);  // zeros for steps that it did not come to
    out.digests.insert(out.digests.end(), digests_.begin(), digests_.end());
    out.ends.push_back(tokeniser_ ? out.tokens.size() : out.text.size());
  }
  void leave_out(Block& out) {
    if (digests_.empty()) return;
    out.left_out.push_back(static_cast<std::uint32_t>(out.ends.size()));
    add(out);
  }

  const Plan& plan_;
  std::optional<Tokeniser> tokeniser_;
  std::size_t width_ = 0;  // digests of a text
  std::vector<Digest> digests_;
};

Block block_of(const Plan& plan, const Piece& piece) {
  std::string own;
  if (piece.end > 0) own = read_lines(piece.path, piece.begin, piece.end);
  const std::string& text = piece.end > 0 ? own : piece.part.text;
  Block out;
  Work steps(plan);
  if (plan.threads > 1) {
    std::vector<Record> records;
    each_record(text, piece.part.layout, [&](Record&& record) { records.push_back(std::move(record)); });
    out = in_slices(records, plan.threads, [&](std::span<Record> some) {
      Block slice;
      Work its_steps = steps;
      for (Record& record : some) its_steps.take(std::move(record), slice);
      return slice;
    });
  } else {
    plan.tokeniser ? out.tokens.reserve(text.size() / 2) : out.text.reserve(text.size());
    each_record(text, piece.part.layout, [&](Record&& record) { steps.take(std::move(record), out); });
  }
  out.lines =
      static_cast<std::uint64_t>(std::count(text.begin(), text.end(), '\n')) + piece.part.lines_before;
  for (BrokenRecord& broken : out.broken) broken.line += piece.part.lines_before;
  return out;
}

bool fits_a_message(const Block& block) {
  constexpr std::size_t kMost = 56 << 20;  // of 64 MiB
  std::size_t size = block.text.size() + std::span(block.tokens).size_bytes() +
                     std::span(block.digests).size_bytes() + 2 * std::span(block.ends).size_bytes();
  for (const BrokenRecord& one : block.broken) size += sizeof one + one.problem.size() + one.text.size();
  return size < kMost;
}

}  // namespace

Worked work(const Plan& plan, const Piece& piece) {
  Block block = block_of(plan, piece);
  if (!fits_a_message(block)) return {{}, piece};
  return {std::move(block), std::nullopt};
}

// A function of its own, so that it runs again when the object is lost.
ObjectRef<Block> work_large(const Plan& plan, const Piece& piece) { return put(block_of(plan, piece)); }

}  // namespace troupe::data
