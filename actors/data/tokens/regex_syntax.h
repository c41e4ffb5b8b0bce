// Hugging Face tokenizers are written for the Oniguruma engine, but Troupe matches with PCRE2, whose JIT
// compiler is much faster.
#pragma once

#include <string>
#include <string_view>

namespace troupe::data {

// Translates an expression for use with PCRE2_UTF, PCRE2_UCP and PCRE2_MULTILINE. Pure. Throws
// InvalidArgument for a construct that PCRE2 would accept with another meaning.
std::string to_pcre2_syntax(std::string_view expression);

}  // namespace troupe::data
