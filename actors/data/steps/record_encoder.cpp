#include "actors/data/steps/record_encoder.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstring>
#include <numeric>
#include <optional>
#include <utility>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/read/record_json.h"
#include "actors/data/steps/conversations.h"
#include "actors/data/steps/fields.h"
#include "actors/data/steps/text_work.h"
#include "actors/data/text/utf8.h"
#include "actors/data/tokens/pattern.h"
#include "troupe/errors.h"

namespace troupe::data {
namespace {

// Returns the fields to tokenize under their standard names.
Record input_of(const Record& record, const Record& settings, StepReport& report) {
  const Record& named = settings.at("fields");
  Record input = Record::object();
  for (auto field = named.begin(); field != named.end(); ++field)
    input[field.key()] = field_of(record, field->get<std::string>());
  if (named.empty()) {
    const char* layout = nullptr;
    if (has_value_in(record, "messages"))
      input["messages"] = record["messages"];
    else if (has_value_in(record, "prompt") && has_value_in(record, "completion"))
      input = {{"prompt", record["prompt"]}, {"completion", record["completion"]}};
    else if (layout = has_value_in(record, "text") ? nullptr : conversation_layout(record); layout != nullptr)
      input["messages"] = messages_of(record);
    else if (record.contains("text"))
      input["text"] = record["text"];
    else
      throw MalformedRecord(
          "the record has no field messages, prompt and completion, text, conversations, or instruction and "
          "output (found: " +
          field_names(record) + "); name the field to tokenize" +
          // A columnar file yields only the fields that this function could use.
          (record.contains("chosen") || record.contains("prompt")
               ? ", or for preference pairs, see examples/finetune/dpo.py"
               : ""));
    ++report.notes[layout != nullptr  ? fmt::format("from the {} layout", layout)
                   : input.size() > 1 ? "from prompt and completion"
                                      : "from " + input.begin().key()];
  }
  if (input.contains("text")) {
    (void)string_field_of(record, named.value("text", "text"));
    return input;
  }
  for (Record& turns : input) turns = with_roles(std::move(turns));
  for (const char* name : {"tools", "chat_template_kwargs"})
    if (record.contains(name)) input[name] = record[name];
  return input;
}

class BlockEncoder {
 public:
  BlockEncoder(const Record& settings, const ObjectRef<std::string>& native, std::size_t count)
      : settings_(settings), is_model_(settings.contains("fingerprint")), encoded_(count) {
    if (!native) return;
    native_.emplace(tokenizer_of(native));
    std::string alternatives;
    auto tokens = settings.at("special_tokens").get<std::vector<std::string>>();
    std::ranges::sort(tokens, std::greater(), &std::string::size);
    for (const std::string& token : tokens)
      if (!token.empty()) alternatives += (alternatives.empty() ? "" : "|") + expression_of(token);
    if (!alternatives.empty()) special_tokens_.emplace(alternatives);
  }

  void add(std::size_t index, const Record& record, StepReport& report) {
    try {
      Record input = input_of(record, settings_, report);
      const std::string* text =
          input.contains("text") ? &input["text"].get_ref<const std::string&>() : nullptr;
      if (text != nullptr && !is_utf8(*text)) throw MalformedRecord("the text is not valid UTF-8");
      if (text != nullptr && is_blank(*text)) return;
      if (text != nullptr && can_encode_natively(*text)) {
        native_texts_ += *text;
        native_ends_.push_back(native_texts_.size());
        native_indices_.push_back(index);
      } else if (is_model_) {
        for_python_.emplace_back(index, dump_json(input));
      } else {
        throw MalformedRecord(
            "messages, prompts and completions require the tokenizer of a model; set tokenizer to "
            "a model directory or name instead of a bare tokenizer.json");
      }
    } catch (const MalformedRecord& error) {
      encoded_[index].problem = error.what();
    }
  }

  std::vector<EncodedRecord> finish(std::vector<std::string>& warnings) && {
    if (!native_indices_.empty()) encode_natively();
    if (native_ && settings_.at("has_plain_special_tokens") == true) render_in_python(warnings);
    encode_in_python(warnings);
    return std::move(encoded_);
  }

 private:
  // transformers recognizes special tokens in text, and its Unicode tables can be newer than ours.
  bool can_encode_natively(const std::string& text) const {
    if (!native_ || !is_model_) return native_.has_value();
    return !has_unassigned_character(text) &&
           !(special_tokens_ && special_tokens_->next(text, 0).begin < text.size());
  }

  void encode_natively() {
    std::vector<Token> tokens;
    tokens.reserve(native_texts_.size() / 3);
    std::vector<std::uint64_t> ends = native_ends_;
    try {
      native_->encode(native_texts_, ends, tokens);
    } catch (const InvalidArgument&) {
      return encode_each_natively();
    }
    for (std::size_t i = 0; i < ends.size(); ++i)
      encoded_[native_indices_[i]].examples.emplace_back().tokens.assign(
          tokens.data() + (i == 0 ? 0 : ends[i - 1]), tokens.data() + ends[i]);
  }

  void encode_each_natively() {
    std::uint64_t begin = 0;
    for (std::size_t i = 0; i < native_ends_.size(); begin = native_ends_[i++]) {
      EncodedRecord& encoded = encoded_[native_indices_[i]];
      try {
        encoded.examples.emplace_back().tokens =
            native_->encode(std::string_view(native_texts_).substr(begin, native_ends_[i] - begin));
      } catch (const InvalidArgument& error) {
        encoded.problem = error.error().message;
      }
    }
  }

  // Returns the payload of the reply, and for each record, the details of its examples.
  std::pair<std::string, std::vector<Record>> call_python(const char* operation,
                                                          std::vector<std::string>& warnings) {
    if (for_python_.empty()) return {};
    std::string lines;
    for (const auto& [index, json] : for_python_) (lines += json) += '\n';
    PythonReply reply = PythonWorker::shared().call(operation, settings_, lines);
    for (const Record& warning : reply.fields.at("warnings")) warnings.push_back(warning.get<std::string>());
    std::vector<Record> details(for_python_.size(), Record::array());
    for (std::size_t i = 0; i < for_python_.size(); ++i) {
      const Record& outcome = reply.fields.at("outcomes").at(i);
      EncodedRecord& encoded = encoded_[for_python_[i].first] = {};
      if (outcome.is_string()) {
        encoded.problem = outcome;
        continue;
      }
      for (const Record& example : outcome) {
        details[i].push_back(example.at(0));
        encoded.examples.push_back({{}, {}, example.at(1), example.at(2)});
      }
    }
    return {std::move(reply.payload), std::move(details)};
  }

  // Leaves the records in for_python_ that need the tokenizer of transformers.
  void render_in_python(std::vector<std::string>& warnings) {
    auto [texts, details] = call_python("render", warnings);
    std::string_view rest = texts;
    decltype(for_python_) remaining;
    for (std::size_t i = 0; i < details.size(); ++i) {
      bool is_encoded = true;
      for (std::size_t example = 0; example < details[i].size(); ++example) {
        auto sizes = details[i][example].get<std::vector<std::size_t>>();
        std::string_view text = rest.substr(0, std::accumulate(sizes.begin(), sizes.end(), std::size_t{0}));
        rest.remove_prefix(text.size());
        is_encoded =
            is_encoded && encode_with_mask(text, sizes, encoded_[for_python_[i].first].examples[example]);
      }
      if (!is_encoded) remaining.push_back(std::move(for_python_[i]));
    }
    for_python_ = std::move(remaining);
  }

  // Every second part of the text is in the loss, and so is each token that overlaps one. Returns false if
  // the tokens do not spell the text, as after a normalization, so that their positions are unknown.
  bool encode_with_mask(std::string_view text, const std::vector<std::size_t>& part_sizes,
                        Encoded& encoded) const {
    if (has_unassigned_character(text)) return false;
    auto encode = [&](std::string_view piece, bool is_special) {
      is_special ? encoded.tokens.push_back(native_->find(piece).value())
                 : native_->encode(piece, encoded.tokens);
    };
    try {
      special_tokens_ ? special_tokens_->cut(text, encode) : encode(text, false);
    } catch (const InvalidArgument&) {
      return false;
    }
    std::string is_in_loss;  // For each byte.
    for (std::size_t part = 0; part < part_sizes.size(); ++part)
      is_in_loss.append(part_sizes[part], static_cast<char>(part % 2));
    std::size_t at = 0;
    for (Token token : encoded.tokens) {
      const std::string& bytes = native_->bytes(token);
      if (!text.substr(at).starts_with(bytes)) return false;
      encoded.loss_mask.push_back(
          std::string_view(is_in_loss).substr(at, bytes.size()).find('\1') != text.npos ? 1 : 0);
      at += bytes.size();
    }
    return at == text.size();
  }

  void encode_in_python(std::vector<std::string>& warnings) {
    auto [payload, details] = call_python("tokenize", warnings);
    const char* ids = payload.data();
    const char* mask = ids + payload.size() / (sizeof(Token) + 1) * sizeof(Token);
    for (std::size_t i = 0; i < details.size(); ++i) {
      for (std::size_t example = 0; example < details[i].size(); ++example) {
        Encoded& encoded = encoded_[for_python_[i].first].examples[example];
        auto count = details[i][example].get<std::size_t>();
        encoded.tokens.resize(count);
        if (count > 0) std::memcpy(encoded.tokens.data(), ids, count * sizeof(Token));
        encoded.loss_mask.assign(mask, mask + count);
        ids += count * sizeof(Token);
        mask += count;
      }
    }
  }

  const Record& settings_;
  bool is_model_;
  std::optional<Tokenizer> native_;
  std::optional<Pattern> special_tokens_;
  std::vector<EncodedRecord> encoded_;
  std::string native_texts_;
  std::vector<std::uint64_t> native_ends_;
  std::vector<std::size_t> native_indices_;
  std::vector<std::pair<std::size_t, std::string>> for_python_;  // The index and the JSON of each record.
};

}  // namespace

std::vector<EncodedRecord> encode_records(const Record& settings, const ObjectRef<std::string>& native,
                                          const NumberedRecords& items, StepResult result) {
  BlockEncoder encoder(settings, native, items.size());
  for (std::size_t i = 0; i < items.size(); ++i) encoder.add(i, items[i].record, result.report());
  return std::move(encoder).finish(result.block.warnings);
}

}  // namespace troupe::data
