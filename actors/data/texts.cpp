// <troupe/data.h>: pipelines of texts.

#include <utility>
#include <vector>

#include "actors/data/curate/near_duplicates.h"
#include "actors/data/records/record_run.h"
#include "actors/support/checked.h"
#include "troupe/data.h"

namespace troupe::data {
namespace detail {
namespace {

std::vector<Bind>& functions() {
  static std::vector<Bind> all;
  return all;
}

}  // namespace

Function::Function(Bind bind) : number_(static_cast<std::uint16_t>(functions().size())) {
  functions().push_back(bind);
}

Bind Function::find(std::uint16_t number) {
  if (number >= functions().size())
    throw_invalid("pipeline function {} is not registered in this program", number);
  return functions()[number];
}

std::string argument_bytes(const troupe::Writer& encoded) {
  if (encoded.has_attachments())
    throw_invalid(
        "the arguments of map() and filter() must be plain values, got an object reference or a GPU tensor");
  return {reinterpret_cast<const char*>(encoded.bytes().data()), encoded.bytes().size()};
}

}  // namespace detail

Texts::Texts(std::vector<std::string> places, const ReadOptions& options)
    : chain_{std::move(places), options.settings_, {}, options.on_progress_} {}

Texts Texts::with(detail::Step step) const {
  Texts out = *this;
  out.chain_.steps.push_back(std::move(step));
  return out;
}

Texts Texts::deduplicate(double similarity, std::uint32_t words) const {
  if (!(similarity > 0 && similarity <= 1))
    throw_invalid("deduplicate(): similarity must be > 0 and <= 1, got {}", similarity);
  if (words == 0) throw_invalid("deduplicate(): words must be >= 1, got 0");
  Bands bands = bands_for(similarity);
  return with({detail::StepKind::near, 0, bands.count, bands.rows, words, bands.equal});
}

Texts Texts::depends_on_file(const std::string& path) const {
  Texts out = *this;
  out.chain_.file_dependencies.push_back(path);
  return out;
}

Texts Texts::depends_on_value(const std::string& value) const {
  Texts out = *this;
  out.chain_.value_dependencies.push_back(value);
  return out;
}

Report Texts::for_each(const std::function<void(std::string_view)>& use) const {
  RecordRun run(pipeline_of_texts(chain_));
  while (std::optional<Block> block = run.next())
    for (std::size_t i = 0; i < block->ends.size(); ++i) use(text_at(*block, i));
  return run.report();
}

Tokenizer Texts::train_tokenizer(std::uint32_t vocab_size) const {
  TokenizerTrainer learner;
  (void)learner.train(vocab_size);  // Rejects an invalid size before the input is read.
  for_each([&](std::string_view text) { learner.add(text); });
  return learner.train(vocab_size);
}

}  // namespace troupe::data
