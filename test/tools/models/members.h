/* Members are numbered from 0 to N-1, and N is at most 5. A set of members is a bit mask. */
#define ONLY(m)     (1 << (m))
#define HAS(set, m) (((set) >> (m)) & 1)
#define SIZE(set)   (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))

#define QUORUM(voters)         (SIZE(voters) / 2 + 1)
#define IS_QUORUM(set, voters) (SIZE((set) & (voters)) >= QUORUM(voters))

/* The set of the members m for which the macro test(m) is true. */
#define WHERE(test) (test(0) | test(1) << 1 | test(2) << 2 | (N > 3 && test(3 % N)) << 3 | (N > 4 && test(4 % N)) << 4)

/* Each model has one process per member, after init. */
#define me (_pid - 1)

#define MIN(a, b) ((a) < (b) -> (a) : (b))
#define MAX(a, b) ((a) > (b) -> (a) : (b))
