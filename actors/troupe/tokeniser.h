// An alias of <troupe/tokenizer.h>.
#pragma once

#include "troupe/tokenizer.h"
