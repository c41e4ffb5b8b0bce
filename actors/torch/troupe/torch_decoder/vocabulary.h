// The embedding and the output layer of the decoder, whose rows the tensor ranks may divide.
//
// Any thread. Errors: those of libtorch.
#pragma once

#include <vector>

#include "troupe/architecture.h"
#include "troupe/torch_decoder/operations.h"

namespace troupe::finetune::detail {

// A matrix with a row for each token.
struct TokenMatrix {
  at::Tensor weight;        // Each tensor rank has its local_range() of the rows.
  at::Tensor trained_rows;  // On all ranks, they replace the rows of Architecture::trained_tokens.
};

class Vocabulary {
 public:
  // The architecture must outlive this object.
  Vocabulary(const Architecture& architecture, train::MeshGroup ranks)
      : config_(architecture),
        ranks_(std::move(ranks)),
        own_(train::local_range(ranks_, config_.vocab_size)) {}

  // Returns the embeddings of this rank's local_range() of the tokens.
  at::Tensor embed(const TokenMatrix& matrix, const at::Tensor& tokens) const {
    at::Tensor x = train::vocab_parallel_embedding(ranks_, matrix.weight, tokens, config_.vocab_size,
                                                   train::Activations::sequence_sharded, config_.pad_token);
    if (const std::vector<std::int64_t>& trained = config_.trained_tokens; !trained.empty()) {
      train::Range range = train::local_range(ranks_, tokens.size(0));
      at::Tensor own = tokens.slice(0, range.begin, range.end);
      at::Tensor ids = on_device(trained, x);
      at::Tensor slots = at::searchsorted(ids, own).clamp_max_(std::ssize(trained) - 1);
      auto padding = std::ranges::find(trained, config_.pad_token);
      at::Tensor rows = at::embedding(matrix.trained_rows, slots,
                                      padding == trained.end() ? -1 : padding - trained.begin());
      x = at::where(ids.index_select(0, slots).eq(own).unsqueeze(1), rows.to(x.scalar_type()), x);
    }
    // transformers rounds the scale to the type of the weights.
    if (config_.embedding_scale == 1) return x;
    return x * at::scalar_tensor(config_.embedding_scale, x.scalar_type());
  }

  // Returns this rank's columns of the logits.
  at::Tensor logits(const TokenMatrix& matrix, const at::Tensor& x) const {
    at::Tensor input = scaled(x);
    at::Tensor result = product(input, matrix.weight);
    if (Replacement own = own_rows(matrix); own.rows.defined())
      result = result.index_copy(1, own.columns, product(input, own.rows));
    return config_.logit_cap > 0 ? (result / config_.logit_cap).tanh() * config_.logit_cap : result;
  }

  // Returns the most likely token after each hidden state, on all ranks.
  at::Tensor most_likely(const TokenMatrix& matrix, const at::Tensor& x) const {
    auto [values, columns] = logits(matrix, x).max(1);
    at::Tensor own = at::stack({values.to(at::kFloat), (columns + own_.begin).to(at::kFloat)}).unsqueeze(0);
    at::Tensor all = train::all_gather(ranks_, own, ranks_.size());
    return all.select(1, 1).gather(0, all.select(1, 0).argmax(0, true)).squeeze(0).to(at::kLong);
  }

  // Returns the sum of the cross entropies, on all ranks.
  at::Tensor cross_entropy(const TokenMatrix& matrix, const at::Tensor& x, const at::Tensor& targets) const {
    WithoutAutocast explicit_types;
    Replacement own = own_rows(matrix);
    return train::all_reduce(
        ranks_, ChunkedCrossEntropy::apply(scaled(x), matrix.weight,
                                           own.rows.defined() ? std::optional(own.rows) : std::nullopt,
                                           Task{*this, targets, own.columns, at::GradMode::is_enabled()}));
  }

 private:
  struct Replacement {
    at::Tensor columns, rows;
  };
  struct Task {
    const Vocabulary& vocabulary;
    at::Tensor targets, replaced_columns;
    bool needs_gradients;
  };

  // Sums the cross entropy over the targets in this rank's part of the vocabulary. Its gradients are those of
  // the sum over all ranks. It holds the logits of only some tokens at a time, and therefore computes the
  // gradients in the forward pass.
  struct ChunkedCrossEntropy : torch::autograd::Function<ChunkedCrossEntropy> {
    static at::Tensor forward(AutogradContext* context, const at::Tensor& x, const at::Tensor& weight,
                              const std::optional<at::Tensor>& rows, const Task& task) {
      const Vocabulary& vocabulary = task.vocabulary;
      double cap = vocabulary.config_.logit_cap;
      std::int64_t max_logits = x.is_cpu() ? 8'000'000 : 1 << 27;  // glibc reuses only blocks below 32 MiB.
      std::int64_t chunk =
          std::max<std::int64_t>(max_logits * vocabulary.ranks_.size() / vocabulary.config_.vocab_size, 1);
      at::ScalarType type = product_type(x);
      at::Tensor matrix = weight.to(type);
      at::Tensor replacement = rows ? rows->to(type) : at::Tensor();
      at::TensorOptions floats = x.options().dtype(at::kFloat);
      at::Tensor loss = at::zeros({}, floats);
      at::Tensor of_x = task.needs_gradients ? at::empty_like(x) : at::Tensor();
      at::Tensor of_weight =
          task.needs_gradients && weight.requires_grad() ? at::zeros(weight.sizes(), floats) : at::Tensor();
      at::Tensor of_rows = task.needs_gradients && rows ? at::zeros(rows->sizes(), floats) : at::Tensor();
      for (std::int64_t begin = 0; begin < x.size(0); begin += chunk) {
        at::Tensor input = x.slice(0, begin, begin + chunk).to(type);
        at::Tensor logits = at::mm(input, matrix.t());
        if (rows) logits.index_copy_(1, task.replaced_columns, at::mm(input, replacement.t()));
        at::Tensor slopes = cap > 0 ? 1 - logits.div_(cap).tanh_().square() : at::Tensor();
        if (cap > 0) logits *= cap;
        at::Tensor of_logits = vocabulary.add_loss(
            std::move(logits), task.targets.slice(0, begin, begin + chunk), task.needs_gradients, loss);
        if (!task.needs_gradients) continue;
        of_logits = (cap > 0 ? of_logits.mul_(slopes) : of_logits).to(type);
        at::Tensor of_replaced = rows ? of_logits.index_select(1, task.replaced_columns) : at::Tensor();
        if (rows) of_logits.index_fill_(1, task.replaced_columns, 0);
        at::Tensor of_input = at::mm(of_logits, matrix);
        of_x.slice(0, begin, begin + chunk)
            .copy_(rows ? of_input.addmm_(of_replaced, replacement) : of_input);
        if (of_weight.defined()) of_weight += at::mm(of_logits.t(), input);
        if (rows) of_rows += at::mm(of_replaced.t(), input);
      }
      context->save_for_backward({of_x, of_weight, of_rows});
      return loss;
    }

    static variable_list backward(AutogradContext* context, const variable_list& gradients) {
      variable_list results = context->get_saved_variables();
      for (at::Tensor& result : results) result = result.defined() ? result * gradients[0] : result;
      results.emplace_back();
      return results;
    }
  };

  // Returns the gradient of the logits if it is needed.
  at::Tensor add_loss(at::Tensor logits, const at::Tensor& targets, bool needs_gradient,
                      at::Tensor& loss) const {
    at::Tensor scores = at::log_softmax(logits, 1, at::kFloat);
    if (ranks_.size() > 1) {
      at::Tensor normalizer = logits.narrow(1, 0, 1).to(at::kFloat) - scores.narrow(1, 0, 1);
      scores += normalizer - train::logsumexp_over_ranks(ranks_, normalizer);
    }
    logits.reset();
    at::Tensor is_foreign = train::detail::is_foreign_token(targets.unsqueeze(1), own_, config_.vocab_size);
    at::Tensor wanted = (targets.unsqueeze(1) - own_.begin).masked_fill_(is_foreign, 0);
    at::Tensor of_wanted = scores.gather(1, wanted);
    loss -= of_wanted.masked_fill(is_foreign, 0).sum();
    if (!needs_gradient) return {};
    return scores.exp_().scatter_(1, wanted, at::where(is_foreign, of_wanted.exp(), of_wanted.expm1()));
  }

  static at::Tensor on_device(const std::vector<std::int64_t>& numbers, const at::Tensor& like) {
    return train::detail::upload(at::tensor(numbers, at::kLong), like.device());
  }

  at::Tensor scaled(const at::Tensor& x) const {
    return config_.logit_scale == 1 ? x : x * config_.logit_scale;
  }

  // A rank without any of the rows takes none of them, so that all ranks have their gradient.
  Replacement own_rows(const TokenMatrix& matrix) const {
    const std::vector<std::int64_t>& tokens = config_.trained_tokens;
    if (tokens.empty()) return {};
    auto first = std::ranges::lower_bound(tokens, own_.begin);
    auto last = std::ranges::lower_bound(tokens, own_.end);
    return {on_device({first, last}, matrix.trained_rows) - own_.begin,
            matrix.trained_rows.narrow(0, first - tokens.begin(), last - first)};
  }

  const Architecture& config_;
  train::MeshGroup ranks_;
  train::Range own_;
};

}  // namespace troupe::finetune::detail
