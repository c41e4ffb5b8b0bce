#include "actors/finetune/run/trained_tokens.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "actors/finetune/config.h"
#include "actors/finetune/run/row_matrix.h"
#include "actors/support/checked.h"
#include "actors/train/report/announce.h"

namespace troupe::finetune {
namespace {

using TokenSet = std::set<std::int64_t>;

// Pretraining moves the rows of all tokens that it never sees in the same way, or not at all, and a resized
// model gives them the mean row. No hidden state prefers such a token to the others. In SmolLM2, those rows
// differ by 2% of their length, and trained rows by more than 50%.
TokenSet find_untrained(const MappedTensor& output_layer, const TokenSet& candidates) {
  constexpr float kMaxDistance = 0.1F;
  std::vector<std::int64_t> tokens(candidates.begin(), candidates.end());
  std::int64_t width = output_layer.shape[1];
  auto as_matrix = [&](std::span<const float> rows) {
    return Eigen::Map<const RowMatrix>(rows.data(), std::ssize(rows) / width, width);
  };
  RowMatrix own(std::ssize(tokens), width);
  for (Eigen::Index i = 0; i < own.rows(); ++i)
    visit_rows(train::map_rows(output_layer, tokens[static_cast<std::size_t>(i)], 1),
               [&](std::span<const float> row, std::int64_t) { own.row(i) = as_matrix(row); });
  Eigen::VectorXf nearest = own.rowwise().squaredNorm();  // The squared distances begin with that to zero.
  Eigen::RowVectorXf sum = Eigen::RowVectorXf::Zero(width);
  double squares = 0;
  visit_rows(output_layer, [&](std::span<const float> elements, std::int64_t first) {
    auto rows = as_matrix(elements);
    sum += rows.colwise().sum();
    squares += rows.squaredNorm();
    Eigen::MatrixXf all = (-2 * rows * own.transpose()).colwise() + rows.rowwise().squaredNorm();
    for (Eigen::Index i = 0; i < own.rows(); ++i) {
      Eigen::VectorXf distances = all.col(i).array() + own.row(i).squaredNorm();
      if (std::int64_t self = tokens[static_cast<std::size_t>(i)] - first; self >= 0 && self < rows.rows())
        distances[self] = nearest[i];
      nearest[i] = std::min(nearest[i], distances.minCoeff());
    }
  });
  auto count = static_cast<float>(output_layer.shape[0]);
  float limit = kMaxDistance * kMaxDistance * static_cast<float>(squares) / count;
  TokenSet untrained;
  for (Eigen::Index i = 0; i < own.rows(); ++i)
    if (std::min(nearest[i], (own.row(i) - sum / count).squaredNorm()) <= limit)
      untrained.insert(tokens[static_cast<std::size_t>(i)]);
  return untrained;
}

void warn_about_untrained(const TokenSet& untrained, const Dataset& rows, const RunTokenizer& tokenizer) {
  std::vector<std::string> names;
  for (std::int64_t token : untrained)
    if (rows.added_targets.contains(token)) names.push_back(Json(tokenizer.added_tokens().at(token)).dump());
  if (names.empty()) return;
  train::announce(
      fmt::format("warning: the loss contains {}, which LoRA cannot learn, because the base model's output "
                  "layer is untrained for {}; "
                  "set lora.train_tokens to auto",
                  fmt::join(names, ", "), names.size() == 1 ? "it" : "them"));
}

void check_adapter(const LoraConfig& wanted, LoraConfig stored, const Architecture& decoder) {
  resolve_targets(stored, decoder);
  auto describe = [](const LoraConfig& lora) {
    return fmt::format("the rank {}, the alpha {:g} and the targets {}", lora.rank, lora.alpha_or_default(),
                       fmt::join(lora.targets, ", "));
  };
  if (describe(wanted) != describe(stored))
    throw_invalid("lora must have the settings of lora.adapter, which are {}, got {}; remove those keys",
                  describe(stored), describe(wanted));
}

// The lineages of Troupe's exports show a merge. Of other adapters, only the name of the base model is known.
void check_adapter_origin(const std::string& directory, const Adapter& adapter, const BaseModel& base) {
  namespace fs = std::filesystem;
  fs::path file = fs::path(directory) / "lineage.json";
  Json own = fs::exists(file) ? read_json_object(file) : Json::object();
  auto weights_of = [](Json origin) {
    return Json::array({origin["sha256"], origin["revision"], origin["id"]});
  };
  if (own["base_model"].is_object() && weights_of(own["base_model"]) == weights_of(base.lineage)) return;
  const Json::json_pointer output("/run/output");
  for (Json origin = base.lineage; origin.contains("lineage");
       origin = Json(origin["lineage"]["base_model"])) {
    Json& stage = origin["lineage"];
    if (!stage.is_object()) break;
    if (own.contains(output) && stage.contains(output) && stage[output] == own[output] &&
        stage["base_model"] == own["base_model"])
      throw_invalid(
          "lora.adapter would be applied twice, because {} is already merged into {}; set model to {}, or "
          "remove lora.adapter",
          directory, base.name, adapter.base_model);
  }
  std::error_code missing;
  if (adapter.base_model.empty() || adapter.base_model == base.name ||
      fs::equivalent(adapter.base_model, base.directory, missing))
    return;
  train::announce(
      fmt::format("warning: lora.adapter was trained for {}, but the model is {}; if it is merged into that "
                  "model, it is applied twice",
                  adapter.base_model, base.name));
}

void check_adapter_weights(const std::string& directory, const WeightMap& matrices, const LoraConfig& lora,
                           const StartingPoint& start) {
  for (const auto& [name, weight] : start.weights) {
    std::string layer = name.substr(0, name.rfind('.'));
    std::string target = stored_projection(start.architecture, layer.substr(layer.rfind('.') + 1));
    if (weight.shape.size() != 2 || std::ranges::count(lora.targets, target) == 0) continue;
    for (const auto& [part, shape] : {std::pair(layer + ".lora_A", std::vector{lora.rank, weight.shape[1]}),
                                      {layer + ".lora_B", {weight.shape[0], lora.rank}}}) {
      if (!matrices.contains(part) || matrices.at(part).shape != shape)
        throw_invalid(
            fmt::format("lora.adapter must adapt its targets in all layers of this model, but {} has no {} "
                        "of the shape [{}]; {}",
                        directory, part, fmt::join(shape, ", "), kAdviceToMerge));
    }
  }
}

}  // namespace

StartingPoint choose_starting_point(const Config& config, const BaseModel& base,
                                    const RunTokenizer& tokenizer, const Datasets& datasets) {
  const LoraConfig lora = config.lora.value_or(LoraConfig());
  Adapter adapter = lora.adapter.empty() ? Adapter() : read_adapter(lora.adapter);
  TokenSet trained;
  for (const std::string& token : config.add_tokens) trained.insert(tokenizer.id_of(token, "add_tokens"));
  for (const std::string& token : lora.train_tokens)
    trained.insert(tokenizer.id_of(token, "lora.train_tokens"));
  for (const auto& layer : adapter.token_rows)
    for (const auto& row : layer.second) trained.insert(row.first);

  StartingPoint start{base.architecture};
  Architecture& decoder = start.architecture;
  std::int64_t max_token =
      std::max({datasets.train.max_token, datasets.validation ? datasets.validation->max_token : 0,
                trained.empty() ? 0 : *trained.rbegin()});
  if (max_token >= decoder.vocab_size) {
    if (max_token >= tokenizer.size())
      throw_invalid("lora.adapter trains the token {}, but the tokenizer has {} tokens", max_token,
                    tokenizer.size());
    train::announce(fmt::format("the vocabulary grows from {} to the tokenizer's {} tokens",
                                decoder.vocab_size, tokenizer.size()));
    while (decoder.vocab_size < tokenizer.size()) trained.insert(decoder.vocab_size++);
  }
  if (config.starts_from_random_weights) return start;
  WeightMap& weights = start.weights = map_weights(base.directory, start.architecture);
  if (!config.lora) return start;

  std::vector<std::string> layers = token_layers(decoder);
  for (const std::string& layer : layers)
    if (!weights.contains(layer + ".weight"))
      throw_invalid("{} lacks the tensor {}.weight", base.directory, layer);
  TokenSet untrained = find_untrained(weights.at(layers.back() + ".weight"), datasets.train.added_tokens);
  if (lora.trains_untrained_tokens) {
    trained.merge(untrained);
    trained.insert(datasets.train.stop_tokens.begin(), datasets.train.stop_tokens.end());
  }
  std::erase_if(untrained, [&](std::int64_t token) { return trained.contains(token); });
  warn_about_untrained(untrained, datasets.train, tokenizer);
  start.architecture.trained_tokens.assign(trained.begin(), trained.end());
  for (const std::string& layer : layers) {
    const auto& from_adapter = adapter.token_rows[layer];
    for (std::int64_t token : trained)
      train::append_rows(weights[layer + kTrainedRows],
                         from_adapter.contains(token)
                             ? from_adapter.at(token)
                             : train::map_rows(weights.at(layer + ".weight"), token, 1));
  }
  if (lora.adapter.empty()) return start;
  check_adapter(*config.lora, adapter.lora, decoder);
  check_adapter_origin(lora.adapter, adapter, base);
  if (adapter.adapts_images)
    train::announce(
        "warning: lora.adapter also adapts the vision layers, but the new adapter has only the layers of the "
        "language model");
  WeightMap matrices = to_decoder_names(adapter.weights, start.architecture);
  check_adapter_weights(lora.adapter, matrices, *config.lora, start);
  weights.merge(matrices);
  return start;
}

}  // namespace troupe::finetune
