#include "actors/data/records/tokenize_setup.h"

#include <fmt/core.h>

#include <filesystem>

#include "actors/data/bridge/python_worker.h"
#include "actors/data/fingerprint/hash.h"
#include "actors/data/read/record_json.h"
#include "actors/data/tokens/byte_level_bpe.h"
#include "actors/support/checked.h"

namespace troupe::data {
namespace {

namespace fs = std::filesystem;

constexpr std::uint32_t kMaxRowLength = 1 << 24;
// A tokenizer class can change the text before its tokenizer.json sees it. This text would show that.
constexpr const char* kSampleText = "Hello  World's 12345 caf\u00e9\t\u6f22\u5b57\n\n    x=1; ";

[[noreturn]] void reject_options(const std::string& problem) { throw_invalid("tokenize: " + problem); }

Record named_fields(const TokenizeOptions& options) {
  Record fields = Record::object();
  if (!options.text.empty()) fields["text"] = options.text;
  if (!options.messages.empty()) fields["messages"] = options.messages;
  if (!options.prompt.empty()) fields["prompt"] = options.prompt;
  if (!options.completion.empty()) fields["completion"] = options.completion;
  bool is_pair = fields.contains("prompt") && fields.contains("completion");
  if (fields.size() > (is_pair ? 2U : 1U) || fields.contains("prompt") != fields.contains("completion"))
    reject_options("set text, messages, or both prompt and completion, got " + fields.dump());
  return fields;
}

// Adds the special tokens that a post-processor puts around a single text.
void add_post_processor(const Record& processor, Record& info) {
  std::string type = processor.is_null() ? "ByteLevel" : processor.value("type", "");
  if (type == "Sequence") {
    for (const Record& part : processor.at("processors")) add_post_processor(part, info);
  } else if (processor.contains("single")) {
    const char* side = "prefix";
    for (const Record& piece : processor["single"]) {
      if (piece.contains("Sequence")) side = "suffix";
      if (!piece.contains("SpecialToken")) continue;
      for (const Record& id :
           processor.at("special_tokens").at(piece["SpecialToken"].at("id").get<std::string>()).at("ids"))
        info[side].push_back(id);
    }
  } else if (processor.contains("cls")) {
    info["prefix"].push_back(processor["cls"].at(1));
    info["suffix"].push_back(processor.at("sep").at(1));
  } else if (type != "ByteLevel") {
    reject_options(fmt::format("the post_processor \"{}\" of tokenizer.json is not supported", type));
  }
}

Record describe_file(const std::string& path, const std::string& eos, std::string& native_json) {
  Tokenizer tokenizer = Tokenizer::load(path);
  native_json = tokenizer.json();
  Record info = {{"vocab_size", tokenizer.size()},
                 {"prefix", Record::array()},
                 {"suffix", Record::array()},
                 {"bos", nullptr},
                 {"eos", nullptr},
                 {"pad", nullptr},
                 {"special_tokens", Record::array()}};
  add_post_processor(parse_json(native_json).value("post_processor", Record()), info);
  try {
    if (auto id = eos.empty() ? tokenizer.eos_id() : tokenizer.find(eos)) info["eos"] = *id;
  } catch (const InvalidArgument&) {  // The caller checks whether it needs the token.
  }
  for (const char* name : {"[PAD]", "<pad>"})
    if (auto id = tokenizer.find(name)) info["pad"] = *id;
  return info;
}

Record describe_model(const std::string& name, const std::string& eos, std::string& native_json) {
  PythonReply reply = PythonWorker::shared().call(
      "describe_model", {{"tokenizer", name}, {"sample", kSampleText}, {"eos", eos}});
  try {
    std::vector<Token> ids;
    ByteLevelBpe(reply.payload).encode(kSampleText, ids);
    if (Record(ids) == reply.fields.at("sample_ids")) native_json = std::move(reply.payload);
  } catch (const InvalidArgument&) {  // It is not byte-level BPE.
  }
  return std::move(reply.fields);
}

// A tokenizer.json that has its configuration beside it stands for the model.
std::string locate_tokenizer(const std::string& name) {
  if (name.empty()) reject_options("tokenizer is required");
  fs::path path = fs::absolute(name).lexically_normal();
  if (path.filename() == "tokenizer.json" && fs::exists(path.parent_path() / "tokenizer_config.json"))
    return path.parent_path();
  if (fs::exists(path)) return path;
  if (name.starts_with('.') || name.starts_with('/') || name.ends_with(".json"))
    throw_failure(
        Error(ErrorKind::not_found, fmt::format("tokenize: the tokenizer {} does not exist", path.string())));
  return name;
}

}  // namespace

ResolvedTokenizer resolve_tokenizer(const TokenizeOptions& options, const MoreTokenizeOptions& more) {
  const std::string& eos_name = more.eos;
  if (options.length == 0 || options.length > kMaxRowLength)
    reject_options(fmt::format("length must be from 1 to {}, got {}", kMaxRowLength, options.length));
  if (more.is_last_turn_only && options.loss_on_all_tokens)
    reject_options("the loss cannot cover both all tokens and only the last turn");
  Record fields = named_fields(options);
  std::string location = locate_tokenizer(options.tokenizer);
  ResolvedTokenizer resolved;
  bool is_file = fs::is_regular_file(location);
  Record info = is_file ? describe_file(location, eos_name, resolved.native_json)
                        : describe_model(location, eos_name, resolved.native_json);
  const Record eos = info["eos"];
  if (eos.is_null() && !eos_name.empty())
    reject_options(fmt::format("eos must be a token of {}, got \"{}\"", location, eos_name));
  Record suffix = info["suffix"];
  std::size_t kept_suffix = suffix.size();
  if (options.append_eos.value_or(suffix.empty()) && (suffix.empty() || suffix.back() != eos)) {
    if (eos.is_null())
      reject_options(fmt::format(
          "the EOS token of {} is unknown; name it with eos, or set append_eos to false", location));
    suffix.push_back(eos);
    kept_suffix = 0;
  }
  std::size_t max_length = options.packing == Packing::concatenate ? 0 : options.length;
  if (std::size_t special = info["prefix"].size() + suffix.size(); max_length > 0 && max_length <= special)
    reject_options(
        fmt::format("length must exceed the {} special tokens around a text, got {}", special, max_length));
  if (!options.messages.empty() && options.chat_template.empty() && !info.value("has_chat_template", true))
    reject_options(fmt::format("{} has no chat template; set chat_template", location));

  resolved.vocab_size = info["vocab_size"];
  resolved.padding = !info["pad"].is_null() ? info["pad"].get<Token>() : eos.is_null() ? 0 : eos.get<Token>();
  resolved.description = {
      {"tokenizer", location}, {"vocab_size", resolved.vocab_size}, {"eos", eos}, {"pad", resolved.padding}};
  if (!is_file) resolved.description["fingerprint"] = info["fingerprint"];
  Record settings = resolved.description;
  // Only a template that prints the date gives other rows on another day.
  bool prints_date = options.chat_template.empty()
                         ? info.value("prints_date", false)
                         : options.chat_template.find("strftime_now") != std::string::npos;
  settings.update({{"native", Hash().add(resolved.native_json).end()},
                   {"fields", fields},
                   {"date", prints_date ? more.date : ""},
                   {"bos", info["prefix"].size() == 1 ? info["prefix"][0] : info["bos"]},
                   {"prefix", info["prefix"]},
                   {"suffix", suffix},
                   {"kept_suffix", kept_suffix},
                   {"special_tokens", info["special_tokens"]},
                   {"has_plain_special_tokens", info.value("has_plain_special_tokens", false)},
                   {"max_length", max_length},
                   {"overflow", options.overflow},
                   {"chat_template", options.chat_template},
                   {"template_arguments", options.template_arguments},
                   {"targets_only", !options.loss_on_all_tokens},
                   {"is_last_turn_only", more.is_last_turn_only},
                   {"keep", options.keep}});
  resolved.step = {detail::RecordStepKind::tokenize, "tokenize", dump_json(settings)};
  return resolved;
}

std::vector<std::string> decode_with(const Record& description, const std::vector<std::vector<Token>>& ids) {
  if (description.contains("fingerprint")) {
    Record request = {{"tokenizer", description.at("tokenizer")},
                      {"fingerprint", description["fingerprint"]},
                      {"ids", ids}};
    return PythonWorker::shared().call("decode_model", request).fields.at("texts");
  }
  Tokenizer tokenizer = Tokenizer::load(description.at("tokenizer"));
  std::vector<std::string> texts;
  texts.reserve(ids.size());
  for (const std::vector<Token>& some : ids) texts.push_back(tokenizer.decode(some));
  return texts;
}

}  // namespace troupe::data
