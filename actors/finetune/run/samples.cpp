#include "actors/finetune/run/samples.h"

#include <fmt/core.h>

#include <algorithm>

#include "core/text/strings.h"

namespace troupe::finetune {
namespace {

using Tokens = std::vector<std::int64_t>;

struct Parts {
  train::detail::TokenLists tokens;
  std::vector<bool> is_in_loss;
};

// Returns the documents of a row, each cut where its mask changes.
std::vector<Parts> documents_of(const Dataset& dataset, std::uint64_t index) {
  data::TrainingBatch row = dataset.rows.take_for_training({&index, 1});
  auto is_used = row.mask.span<const bool>();
  auto is_target = row.loss_mask.span<const bool>();
  std::vector<Parts> documents;
  for (std::size_t i = 0; i < is_used.size() && is_used[i]; ++i) {
    if (i == 0 || row.positions.span<const std::int32_t>()[i] == 0) documents.emplace_back();
    Parts& parts = documents.back();
    if (parts.tokens.empty() || is_target[i] != is_target[i - 1]) {
      parts.tokens.emplace_back();
      parts.is_in_loss.push_back(is_target[i]);
    }
    parts.tokens.back().push_back(row.tokens.span<const std::int32_t>()[i]);
  }
  return documents;
}

// Both ends of a long text matter: they have the template's tokens.
std::string describe_texts(const train::detail::TokenLists& lists, const std::vector<std::string>& labels,
                           const RunTokenizer& tokenizer) {
  constexpr std::ptrdiff_t kShownAtEachEnd = 48;
  train::detail::TokenLists ends;
  for (const Tokens& tokens : lists) {
    bool is_long = std::ssize(tokens) > 2 * kShownAtEachEnd;
    ends.emplace_back(tokens.begin(), is_long ? tokens.begin() + kShownAtEachEnd : tokens.end());
    ends.emplace_back(is_long ? tokens.end() - kShownAtEachEnd : tokens.end(), tokens.end());
  }
  std::vector<std::string> texts = tokenizer.decode(ends);
  std::string out;
  for (std::size_t i = 0; i < lists.size(); ++i) {
    out += fmt::format("\n  {:<9}{}", labels[i], text::quote_json(texts[2 * i]));
    if (!ends[2 * i + 1].empty()) out += " ... " + text::quote_json(texts[2 * i + 1]);
  }
  return out;
}

}  // namespace

std::string describe_first_row(const Dataset& dataset, const RunTokenizer& tokenizer) {
  constexpr std::size_t kMaxParts = 6;
  std::vector<Parts> documents = documents_of(dataset, 0);
  Parts parts = documents.empty() ? Parts() : documents.front();
  std::size_t count = parts.tokens.size();
  parts.tokens.resize(std::min(count, kMaxParts));
  std::vector<std::string> labels;
  labels.reserve(parts.is_in_loss.size());
  for (bool is_in_loss : parts.is_in_loss) labels.emplace_back(is_in_loss ? "loss" : "no loss");
  return "the first row:" + describe_texts(parts.tokens, labels, tokenizer) +
         (count > kMaxParts ? fmt::format("\n  and {} more parts", count - kMaxParts) : "");
}

Samples::Samples(const Datasets& datasets, const Architecture& decoder, std::uint32_t count) {
  constexpr std::int64_t kMaxNewTokens = 64;
  constexpr std::int64_t kTokensOfTextPrompt = 16;
  const Dataset& dataset = datasets.with_masks   ? *datasets.with_masks
                           : datasets.validation ? *datasets.validation
                                                 : datasets.train;
  plan_.stop_tokens.assign(datasets.train.stop_tokens.begin(), datasets.train.stop_tokens.end());
  // Short prompts are cheap, and short answers show whether the model stops.
  std::multimap<std::int64_t, std::pair<Tokens, std::int64_t>> by_length;
  std::vector<Parts> candidates;
  for (std::uint64_t row = 0; row < dataset.rows.rows() && candidates.size() < 16 * std::size_t{count}; ++row)
    std::ranges::move(documents_of(dataset, row), std::back_inserter(candidates));
  for (const Parts& parts : candidates) {
    Tokens prompt;
    std::int64_t reference = 0;
    if (dataset.has_masks && parts.tokens.size() > 1 && !parts.is_in_loss[0]) {
      prompt = parts.tokens[0];
      reference = std::ssize(parts.tokens[1]);
    } else {
      for (const Tokens& part : parts.tokens) prompt.insert(prompt.end(), part.begin(), part.end());
      prompt.resize(static_cast<std::size_t>(std::min(kTokensOfTextPrompt, std::ssize(prompt) / 2)));
    }
    if (!prompt.empty()) by_length.insert({std::ssize(prompt) + reference, {prompt, reference}});
  }
  for (const auto& [length, sample] : by_length) {
    if (plan_.prompts.size() == count) break;
    if (std::ranges::count(plan_.prompts, sample.first) > 0) continue;
    plan_.prompts.push_back(sample.first);
    plan_.max_tokens.push_back(std::min(kMaxNewTokens, decoder.max_positions - std::ssize(sample.first)));
    reference_lengths_.push_back(sample.second);
  }
}

std::string Samples::describe(const train::detail::TokenLists& generated,
                              const RunTokenizer& tokenizer) const {
  train::detail::TokenLists lists;
  std::vector<std::string> labels;
  bool has_stopped = false;
  bool could_stop = false;
  for (std::size_t i = 0; i < generated.size(); ++i) {
    bool stops = !generated[i].empty() && std::ranges::count(plan_.stop_tokens, generated[i].back()) > 0;
    has_stopped |= stops;
    could_stop |= reference_lengths_[i] > 0 && std::ssize(generated[i]) >= 2 * reference_lengths_[i];
    lists.insert(lists.end(), {plan_.prompts[i], generated[i]});
    labels.insert(labels.end(), {"prompt", stops ? "answer" : "cut off"});
  }
  std::string out = "samples:" + describe_texts(lists, labels, tokenizer);
  if (could_stop && !has_stopped)
    out +=
        "\nwarning: the model did not end any of these answers; it may need more steps, or lora.train_tokens";
  return out;
}

}  // namespace troupe::finetune
