// Below API level 3, hides aliases of release 0.3 that a using-directive would make ambiguous with a
// program's own names. Up to troupe/detail/restore_aliases.h, each of them is replaced with its older name.
//
// A public header includes this file after all others, and it has no include guard.
#include "troupe/detail/api_level.h"

#if TROUPE_API_LEVEL < 3
#pragma push_macro("Metrics")
#define Metrics Numbers
#pragma push_macro("OnChunk")
#define OnChunk OnPiece
#pragma push_macro("PlacementGroup")
#define PlacementGroup Gang
#pragma push_macro("PlacementGroupOptions")
#define PlacementGroupOptions GangOptions
#pragma push_macro("Result")
#define Result Outcome
#pragma push_macro("Tokenizer")
#define Tokenizer Tokeniser
#pragma push_macro("TokenizerTrainer")
#define TokenizerTrainer TokeniserLearner
#endif
