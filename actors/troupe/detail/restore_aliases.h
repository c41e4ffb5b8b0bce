// Ends the effect of troupe/detail/hide_aliases.h. It has no include guard.
#include "troupe/detail/api_level.h"

#if TROUPE_API_LEVEL < 3
#pragma pop_macro("Metrics")
#pragma pop_macro("OnChunk")
#pragma pop_macro("PlacementGroup")
#pragma pop_macro("PlacementGroupOptions")
#pragma pop_macro("Result")
#pragma pop_macro("Tokenizer")
#pragma pop_macro("TokenizerTrainer")
#endif
