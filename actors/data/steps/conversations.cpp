#include "actors/data/steps/conversations.h"

#include <fmt/core.h>

#include "actors/data/read/record_json.h"
#include "actors/data/steps/fields.h"
#include "core/text/strings.h"

namespace troupe::data {
namespace {

Record message_with(const char* role, Record content) {
  return {{"role", role}, {"content", std::move(content)}};
}

std::string optional_text(const Record& record, const char* field) {
  return has_value_in(record, field) ? string_field_of(record, field) : "";
}

// LLaMA-Factory stores calls as the JSON text of an object, or a list of objects, with a name and arguments.
Record tool_calls_in(const Record& value) {
  Record calls = value.is_string() ? parse_json(value.get_ref<const std::string&>()) : value;
  if (!calls.is_array()) calls = Record::array({calls});
  for (Record& call : calls) {
    if (!call.contains("name")) reject_value("value", value, "a call with a name and arguments");
    call = {{"type", "function"}, {"function", Record(call)}};
  }
  return calls;
}

Record from_sharegpt_turn(const Record& turn) {
  const std::string speaker = text::lowercase(string_field_of(turn, "from"));
  const char* role = text::is_one_of(speaker, {"human", "user"}) ? "user"
                     : text::is_one_of(speaker, {"gpt", "chatgpt", "assistant", "model", "function_call"})
                         ? "assistant"
                     : text::is_one_of(speaker, {"observation", "tool", "function_response"}) ? "tool"
                     : speaker == "system"                                                    ? "system"
                                                                                              : nullptr;
  if (role == nullptr) reject_value("from", turn["from"], "human, gpt, system, function_call or observation");
  Record message = message_with(role, speaker == "function_call" ? Record("") : field_of(turn, "value"));
  if (speaker == "function_call") message["tool_calls"] = tool_calls_in(field_of(turn, "value"));
  for (auto field = turn.begin(); field != turn.end(); ++field)
    if (field.key() != "from" && field.key() != "value") message.emplace(field.key(), Record(*field));
  return message;
}

Record from_alpaca(const Record& record) {
  Record messages = Record::array();
  for (const Record& pair : has_value_in(record, "history") ? record["history"] : Record::array()) {
    if (!pair.is_array() || pair.size() != 2)
      reject_value("history", record["history"], "a list of pairs of an instruction and an answer");
    messages.push_back(message_with("user", pair[0]));
    messages.push_back(message_with("assistant", pair[1]));
  }
  std::string prompt = string_field_of(record, "instruction");
  if (std::string input = optional_text(record, "input"); !input.empty())
    prompt += (prompt.empty() ? "" : "\n\n") + input;
  messages.push_back(message_with("user", std::move(prompt)));
  messages.push_back(message_with("assistant", string_field_of(record, "output")));
  return messages;
}

// Identifiers differ between copies of a conversation.
void append_words(const Record& value, std::string& to) {
  if (value.is_string()) (to += value.get_ref<const std::string&>()) += '\n';
  if (value.is_number()) (to += dump_json(value)) += '\n';
  if (!value.is_structured()) return;
  for (auto item = value.begin(); item != value.end(); ++item)
    if (!value.is_object() || !text::is_one_of(item.key(), {"role", "type", "id", "tool_call_id", "weight"}))
      append_words(*item, to);
}

void add_to_passage(const Record& value, const std::string& path, bool is_prompt, Passage& passage) {
  if (value.is_string()) {
    append_words(value, passage.whole);
    if (is_prompt) passage.prompts.push_back(value.get<std::string>());
    return;
  }
  if (!value.is_array()) reject_value(path, value, "a string or a list of messages");
  for (const Record& message : with_roles(value)) {
    const Record* role = message.is_object() ? find_field(message, "role") : nullptr;
    if (role != nullptr && *role == "system") {
      passage.has_system_prompt = true;
      continue;
    }
    append_words(message, passage.whole);
    if (role != nullptr && *role == "user" && message.contains("content"))
      append_words(message["content"], passage.prompts.emplace_back());
  }
}

}  // namespace

Record with_roles(Record turns) {
  if (!turns.is_array()) return turns;
  for (Record& turn : turns)
    if (has_value_in(turn, "from") && !has_value_in(turn, "role")) turn = from_sharegpt_turn(turn);
  return turns;
}

const char* conversation_layout(const Record& record) {
  if (has_value_in(record, "conversations")) return "ShareGPT";
  return has_value_in(record, "instruction") && has_value_in(record, "output") ? "Alpaca" : nullptr;
}

Record messages_of(const Record& record) {
  Record messages =
      has_value_in(record, "conversations") ? with_roles(record["conversations"]) : from_alpaca(record);
  if (!messages.is_array() || messages.empty() || !messages[0].is_object())
    reject_value("conversations", messages, "a non-empty list of turns");
  const std::string prompt = optional_text(record, "system");
  Record system = message_with("system", prompt);
  if (!prompt.empty() && system != messages[0]) messages.insert(messages.begin(), std::move(system));
  return messages;
}

void convert_to_messages(Record& record) {
  if (has_value_in(record, "messages")) {
    record["messages"] = with_roles(std::move(record["messages"]));
    return;
  }
  if (conversation_layout(record) == nullptr)
    throw MalformedRecord(
        fmt::format("the record has no field messages, conversations, or instruction and output (found: {})",
                    field_names(record)));
  Record messages = messages_of(record);
  if (record.erase("conversations") > 0)
    record.erase("system");
  else
    for (const std::string& field : kConversationFields) record.erase(field);
  record["messages"] = std::move(messages);
}

Passage passage_of_field(const Record& record, const std::string& path) {
  Passage passage;
  add_to_passage(field_of(record, path), path, false, passage);
  return passage;
}

std::optional<Passage> find_passage(const Record& record) {
  if (has_value_in(record, "messages")) return passage_of_field(record, "messages");
  Passage passage;
  if (conversation_layout(record) != nullptr) {
    add_to_passage(messages_of(record), "messages", false, passage);
  } else if (has_value_in(record, "prompt") && has_value_in(record, "completion")) {
    add_to_passage(record["prompt"], "prompt", true, passage);
    add_to_passage(record["completion"], "completion", false, passage);
  } else {
    return has_value_in(record, "text") ? std::optional(passage_of_field(record, "text")) : std::nullopt;
  }
  return passage;
}

}  // namespace troupe::data
