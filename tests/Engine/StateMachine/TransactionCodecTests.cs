using System.Text.Json;
using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

public sealed class TransactionCodecTests
{
    private static readonly IdempotencyOptions Terms = new("key ü", new UInt128(1, 2), 86_400_000, 10_000);

    private static readonly Fence[] Fences = [new("lock", 7), new("other", long.MaxValue)];

    private static Transaction OneOfEach =>
        new(
            [new TableRequirement("users", 0), new TableRequirement("kv", long.MaxValue)],
            [
                Condition.OnNumber("kv", Bytes("a"), ConditionSubject.Revision, Comparison.Equal, 1),
                Condition.OnNumber("kv", Bytes("a"), ConditionSubject.Version, Comparison.NotEqual, 0),
                Condition.OnNumber("kv", Bytes("a"), ConditionSubject.Created, Comparison.Less, -1),
                Condition.OnNumber("kv", Bytes("a"), ConditionSubject.Exists, Comparison.LessOrEqual, 1),
                Condition.OnValue("kv", Bytes("\0\u00ff"), Comparison.Greater, Bytes("value")),
                Condition.OnColumn("users", Bytes("a"), "näme", Comparison.GreaterOrEqual, Bytes("{\"a\":1.50}")),
                Condition.From("kv", Bytes("a"), Precondition.RevisionIn(1, 2))!,
                Condition.From("kv", Bytes("a"), new Precondition(PreconditionKind.RevisionNotIn, []))!,
                Condition.OnColumn("users", Bytes("a"), "n", Comparison.Less, Bytes("1"), Bytes("0.50")),
            ],
            [
                new Operation.Put("kv", Bytes("a"), Bytes("value"), "text/plain", new LeaseChoice(3, 0)),
                new Operation.Put("users", default, Bytes("{}"), null, new LeaseChoice(0, 10_000), KeyIsRevision: true),
                new Operation.Delete("kv", Bytes("b")),
                new Operation.DeleteRange("kv", default, Bytes("z")),
                new Operation.Get("kv", Bytes("c")),
                new Operation.Range(
                    "kv",
                    Bytes("a"),
                    default,
                    1000,
                    KeysOnly: true,
                    CountOnly: false,
                    Descending: true
                ),
                new Operation.Patch("users", Bytes("a"), Bytes("{\"n\":null}"), MustExist: true, KeepNulls: true),
                new Operation.Add("kv", Bytes("n"), null, Bytes("-1.5")),
                new Operation.Add("users", Bytes("n"), "count", Bytes("1")),
                new Operation.Add("users", Bytes("n"), "count", Bytes("1"), MustExist: true, Bytes("0.50")),
            ],
            [
                new Operation.GrantLease(10_000, "me"),
                new Operation.EndLeases([1, long.MaxValue], 5),
                new Operation.ReleaseLock("lock", "me", 0, Force: false, DropGuard: true),
                new Operation.ReleaseLock("lock", null, 7, Force: true, DropGuard: false),
                new Operation.LeaveQueue("lock", "me"),
            ]
        );

    private static Transaction Locking =>
        Transaction.Of(
            new Operation.AcquireLock(
                "lock",
                "me",
                10_000,
                Queue: true,
                [new Guard("kv", "jobs/"), new Guard("users", "")]
            )
        );

    private static Transaction LockingAgain =>
        Transaction.Of(new Operation.AcquireLock("lock", "me", 1, Queue: false, default));

    [Fact]
    public void The_bytes_are_those_of_format_2() => Golden.Matches("entry-2", Whole());

    [Fact]
    public void Transaction_of_format_3_states_it_enveloped_or_not()
    {
        var plain = EntryCodec.EncodeTransactionWithFormat(
            minFormat: 3,
            new Transaction([], [OnAmount], [new Operation.Delete("kv", Bytes("a"))], [])
        );
        var enveloped = EntryCodec.EncodeInEnvelope(Terms, Fences, plain);
        Assert.Equal((3, 3), (EntryCodec.FormatOf(plain), EntryCodec.FormatOf(enveloped)));
        var entry = EntryCodec.ComposeEntryForVersion(
            3,
            default,
            1,
            [plain, enveloped, EntryCodec.EncodeTransaction(LockingAgain)]
        );
        Golden.Matches("entry-3", entry);

        var reader = EntryCodec.ReadTransactions(entry);
        Assert.Equal(3, reader.Header.Format);
        Assert.True(reader.Next(out var first));
        Assert.Equal(Text(OnAmount.Operand), Text(first.Transaction!.If.Single().Operand));
        Assert.True(reader.Next(out var second));
        Assert.Equal((Terms, 1), (second.Envelope!.Key, second.Transaction!.If.Length));
        Assert.True(reader.Next(out _));

        // In an entry of format 2 it would be read by who can't.
        entry[0] = 2;
        Assert.Throws<ExpectationException>(() => EntryCodec.ReadTransactions(entry).Next(out _));
    }

    [Fact]
    public void A_chosen_id_and_an_end_that_says_which_lease_it_means_are_read_back()
    {
        var grant = new Operation.GrantLease(1000, null) { Id = long.MaxValue, IsLarge = true };
        var end = new Operation.EndLeases([7, long.MaxValue], 3) { Created = [7, 9] };
        foreach (
            var operation in new Operation[]
            {
                grant,
                end,
                new Operation.GrantLease(1, null) { IsLarge = true },
            }
        )
        {
            var encoded = EntryCodec.EncodeTransaction(Transaction.Of(operation));
            var reader = EntryCodec.ReadTransactions(EntryOf(1, encoded));
            Assert.True(reader.Next(out var read));
            Assert.Equal(encoded, EntryCodec.EncodeTransaction(Transaction.Of(read.Transaction!.Then[0])));
        }

        Assert.Equal(
            """{"ttl":1000,"implicit":false,"created":5,"large":true}""",
            Text(new LeaseRecord(1000, false, 5) { IsLarge = true }.ToJson())
        );
        Assert.True(LeaseRecord.Read(new LeaseRecord(1000, false, 5) { IsLarge = true }.ToJson()).IsLarge);
    }

    [Fact]
    public void A_lease_says_whose_it_is()
    {
        var encoded = EncodeLease(["kv/app/", "orders"]);
        var reader = EntryCodec.ReadTransactions(EntryOf(1, encoded));

        Assert.True(reader.Next(out var read));
        Assert.Equal(["kv/app/", "orders"], Assert.IsType<Operation.GrantLease>(read.Transaction!.Then.Single()).On);

        var row = new LeaseRecord(1000, false, 5, "me") { On = ["kv/app/", "orders"] };
        Assert.Equal(
            """{"ttl":1000,"implicit":false,"created":5,"owner":"me","on":["kv/app/","orders"]}""",
            Text(row.ToJson())
        );
        Assert.Equal(row.On, LeaseRecord.Read(row.ToJson()).On);

        static byte[] EncodeLease(System.Collections.Immutable.ImmutableArray<string> on) =>
            EntryCodec.EncodeTransaction(Transaction.Of(new Operation.GrantLease(1000, "me") { On = on }));
    }

    [Fact]
    public void The_bytes_of_a_choice_are_those_of_format_4()
    {
        var nested = new Operation.Choose(
            [
                Condition.OnNumber("kv", Bytes("a"), ConditionSubject.Lease, Comparison.NotEqual, 7),
                Condition.OnValue("kv", Bytes("a"), Comparison.Less, Bytes("x")) with
                {
                    End = Bytes("b"),
                },
            ],
            [
                new Operation.Rewrite("kv", Bytes("a"), null, 3),
                new Operation.Range("kv", Bytes("a"), default, int.MaxValue),
            ],
            [new Operation.Choose([], [new Operation.Rewrite("kv", Bytes("a"), Bytes("new"), null)], [])]
        );
        var encoded = EntryCodec.EncodeTransaction(Transaction.Of(nested));
        Golden.Matches("entry-4", EntryOfFormat(4, 1, Later(4, encoded)));

        var reader = EntryCodec.ReadTransactions(EntryOf(1, encoded));
        Assert.True(reader.Next(out var view));
        Assert.Equal(Show(Transaction.Of(nested)), Show(view.Transaction!));
    }

    [Fact]
    public void A_definition_without_a_leader_is_of_format_4()
    {
        var define = Transaction.Of(
            new Operation.Put(
                "$tables",
                Bytes("carts"),
                Bytes("{\"key\":\"given\",\"leaderless\":{}}"),
                "application/json"
            )
        );
        var encoded = EntryCodec.EncodeTransactionWithFormat(minFormat: 4, define);
        Golden.Matches("entry-4-leaderless", EntryCodec.ComposeEntryForVersion(4, default, 1, [encoded]));
        Assert.True(EntryCodec.ReadTransactions(Golden.Read("entry-4-leaderless")).Next(out var read));
        Assert.Equal("carts", Text(((Operation.Put)read.Transaction!.Then.Single()).Key));
    }

    private static Condition OnAmount =>
        Condition.OnAmount("kv", Bytes("a"), Comparison.GreaterOrEqual, Bytes("10.50"));

    [Fact]
    public void Format_2_is_read_as_it_was_written()
    {
        var entry = Golden.Read("entry-2");
        Assert.Equal(2, EntryCodec.ReadHeader(entry).Format);
        var reader = EntryCodec.ReadTransactions(entry);
        Assert.True(reader.Next(out var first));
        Assert.Null(first.Envelope);
        Assert.Equal(Show(OneOfEach), Show(first.Transaction!));
        Assert.True(reader.Next(out var second));
        Assert.Equal(Terms, second.Envelope!.Key);
        Assert.Equal(Fences, second.Envelope.Fences);
        Assert.Equal(Show(Locking), Show(second.Transaction!));
        Assert.True(reader.Next(out var third));
        Assert.Null(third.Envelope!.Key);
        Assert.Equal([Fences[0]], third.Envelope.Fences);
        Assert.Equal(CommandKind.Put, third.Kind);
        Assert.Equal("v", Text(((Command.Put)third.ToCommand()).Value));
        Assert.True(reader.Next(out var fourth));
        Assert.Equal(Terms, fourth.Envelope!.Key);
        Assert.Equal(CommandKind.DeleteRange, fourth.Kind);
        Assert.True(reader.Next(out var fifth));
        Assert.Equal(Show(LockingAgain), Show(fifth.Transaction!));
        Assert.True(fifth.Transaction!.Then.OfType<Operation.AcquireLock>().Single().Guards.IsDefault);
        Assert.False(reader.Next(out _));
    }

    [Fact]
    public void Any_encoded_transaction_is_read_back() =>
        Generated
            .Transaction.Seeded()
            .Sample(
                static transaction =>
                {
                    var reader = EntryCodec.ReadTransactions(EntryOf(1, EntryCodec.EncodeTransaction(transaction)));
                    Assert.True(reader.Next(out var view));
                    Assert.Equal(Show(transaction), Show(view.Transaction!));
                },
                iter: 2_000
            );

    [Fact]
    public void Later_feature_is_not_read_in_format_1()
    {
        var entry = Whole();
        entry[0] = 1;
        Assert.Throws<ExpectationException>(() => Walk(entry));
    }

    [Fact]
    public void Every_truncation_is_noticed()
    {
        var entry = Whole();
        for (var length = 0; length < entry.Length; length++)
        {
            var failure = Assert.Throws<ExpectationException>(() => Walk(entry[..length]));
            Assert.Contains("at offset", failure.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_transaction_of_the_wrong_length_is_noticed()
    {
        // The entry is whole, the transaction is not as long as what is in it.
        var transaction = EntryCodec.EncodeTransaction(OneOfEach);
        byte[] longer = [.. transaction, 0];
        longer[0]++;
        Assert.Throws<ExpectationException>(() => Walk(EntryOf(1, longer)));
        var shorter = transaction[..^1];
        shorter[0]--;
        Assert.Throws<ExpectationException>(() => Walk(EntryOf(1, shorter)));
    }

    [Fact]
    public void Damage_decodes_to_something_else_or_is_noticed_and_nothing_worse() =>
        Gen.Select(Generated.Transaction, Gen.Select(Gen.Int[0, 10_000], Gen.Byte).Array[1, 4])
            .Seeded()
            .Sample(
                (transaction, flips) =>
                {
                    var entry = EntryOf(
                        5,
                        EntryCodec.EncodeInEnvelope(Terms, Fences, EntryCodec.EncodeTransaction(transaction))
                    );
                    foreach (var (at, to) in flips)
                    {
                        entry[EntryCodec.HeaderLength + 4 + (at % (entry.Length - EntryCodec.HeaderLength - 4))] = to;
                    }

                    try
                    {
                        Walk(entry);
                    }
                    catch (ExpectationException)
                    {
                        // Noticed; any other exception fails the sample.
                    }
                },
                iter: 20_000
            );

    public static TheoryData<Transaction> BeyondLimits =>
        [
            Transaction.Of(new Operation.Put("kv", default, default, null)),
            Transaction.Of(new Operation.Put("kv", Bytes("a"), default, null, default, KeyIsRevision: true)),
            Transaction.Of(new Operation.Put("", Bytes("a"), default, null)),
            Transaction.Of(new Operation.Put(new string('t', 129), Bytes("a"), default, null)),
            Transaction.Of(new Operation.Put("kv", Bytes("a"), default, new string('c', 256))),
            Transaction.Of(new Operation.Put("kv", Bytes("a"), default, null, new LeaseChoice(1, 1))),
            Transaction.Of(new Operation.Put("kv", Bytes("a"), default, null, new LeaseChoice(-1, 0))),
            Transaction.Of(
                new Operation.Put("kv", Bytes("a"), default, null, new LeaseChoice(0, 1)),
                new Operation.Put("kv", Bytes("b"), default, null, new LeaseChoice(0, 2))
            ),
            Transaction.Of(
                new Operation.Put("kv", Bytes("a"), default, null, new LeaseChoice(0, 1)),
                new Operation.GrantLease(1, null)
            ),
            Transaction.Of(new Operation.GrantLease(1, null), new Operation.AcquireLock("l", "o", 1, false, default)),
            Transaction.Of(new Operation.Get("kv", Bytes(new string('k', FieldLimits.MaximumLongKeyLength + 2)))),
            Transaction.Of(
                new Operation.DeleteRange("kv", Bytes(new string('k', FieldLimits.MaximumLongKeyLength + 2)), default)
            ),
            Transaction.Of(new Operation.Range("kv", default, default, 0)),
            Transaction.Of(new Operation.Add("kv", Bytes("a"), new string('c', 1025), Bytes("1"))),
            Transaction.Of(new Operation.GrantLease(0, null)),
            Transaction.Of(new Operation.EndLeases([1], -1)),
            Transaction.Of(new Operation.AcquireLock("", "o", 1, false, default)),
            Transaction.Of(new Operation.AcquireLock("l", new string('o', 1025), 1, false, default)),
            Transaction.Of(new Operation.ReleaseLock("l", null, -1, false, false)),
            Transaction.Of([.. Enumerable.Repeat(new Operation.Get("kv", Bytes("a")), 1025)]),
            new Transaction(
                [],
                [.. Enumerable.Repeat(Condition.OnValue("kv", Bytes("a"), Comparison.Equal, default), 1025)],
                [],
                []
            ),
            new Transaction([new TableRequirement("kv", -1)], [], [], []),
            new Transaction([], [Condition.OnValue("kv", Bytes("a"), (Comparison)7, default)], [], []),
            new Transaction(
                [],
                [Condition.OnNumber("kv", Bytes("a"), (ConditionSubject)11, Comparison.Equal, 1)],
                [],
                []
            ),
            Transaction.Of(
                new Operation.Choose([], [.. Enumerable.Repeat(new Operation.Get("kv", Bytes("a")), 1025)], [])
            ),
            new Transaction([], [Condition.OnAmount("kv", Bytes("a"), Comparison.Equal, Bytes("1,5"))], [], []),
            new Transaction(
                [],
                [new Condition("kv", Bytes("a"), ConditionSubject.RevisionIn, Comparison.Less, new byte[8], 0, null)],
                [],
                []
            ),
            new Transaction(
                [],
                [new Condition("kv", Bytes("a"), ConditionSubject.RevisionIn, Comparison.Equal, new byte[7], 0, null)],
                [],
                []
            ),
            new Transaction(
                [],
                [new Condition("kv", Bytes("a"), ConditionSubject.Column, Comparison.Equal, default, 0, null)],
                [],
                []
            ),
        ];

    [Theory]
    [MemberData(nameof(BeyondLimits))]
    public void Transaction_beyond_a_limit_is_not_encoded(Transaction transaction) =>
        Assert.Throws<ExpectationException>(() => EntryCodec.EncodeTransaction(transaction));

    public static TheoryData<IdempotencyOptions?, Fence[]> MalformedEnvelopes =>
        new()
        {
            { Terms with { Key = "" }, [] },
            { Terms with { Key = new string('k', 513) }, [] },
            { Terms with { KeepForMs = 0 }, [] },
            { Terms with { KeepAtMost = 0 }, [] },
            { null, [new Fence("", 1)] },
            { null, [new Fence("l", 0)] },
            { null, [.. Enumerable.Repeat(new Fence("l", 1), 256)] },
        };

    [Theory]
    [MemberData(nameof(MalformedEnvelopes))]
    public void Malformed_envelope_is_not_encoded(IdempotencyOptions? key, Fence[] fences) =>
        Assert.Throws<ExpectationException>(() =>
            EntryCodec.EncodeInEnvelope(key, fences, EntryCodec.EncodeTransaction(Put("a")))
        );

    [Fact]
    public void Envelope_is_not_put_into_another()
    {
        var enveloped = EntryCodec.EncodeInEnvelope(null, [], EntryCodec.EncodeTransaction(Put("a")));
        Assert.Throws<ExpectationException>(() => EntryCodec.EncodeInEnvelope(null, [], enveloped));
        // And is not read when something else wrote it: kind, no key, no fences, then the enveloped one once more.
        byte[] twice =
        [
            .. BitConverter.GetBytes(enveloped.Length - 4 + 3),
            (byte)CommandKind.Enveloped,
            0,
            0,
            .. enveloped.AsSpan(4),
        ];
        Assert.Throws<ExpectationException>(() => Walk(EntryOf(1, twice)));
    }

    private static byte[] Whole() =>
        EntryOfFormat(
            2,
            1_700_000_000_123_456,
            EntryCodec.EncodeTransaction(OneOfEach),
            EntryCodec.EncodeInEnvelope(Terms, Fences, EntryCodec.EncodeTransaction(Locking)),
            EntryCodec.EncodeInEnvelope(null, Fences.AsSpan(0, 1), EntryCodec.EncodeTransaction(Put("a", "v"))),
            EntryCodec.EncodeInEnvelope(Terms, [], EntryCodec.EncodeTransaction(DeleteRange("a", "b"))),
            EntryCodec.EncodeTransaction(LockingAgain)
        );

    private static void Walk(byte[] entry)
    {
        var reader = EntryCodec.ReadTransactions(entry);
        while (reader.Next(out _)) { }
    }

    // Memory and arrays don't compare by what they hold; as JSON they do.
    private static string Show(Transaction transaction) =>
        string.Join(
            '\n',
            new object[]
            {
                JsonSerializer.Serialize(transaction.Requires),
                string.Join('\n', transaction.If.Select(condition => JsonSerializer.Serialize(condition))),
                string.Join('\n', transaction.Then.Select(Show)),
                "else",
                string.Join('\n', transaction.Else.Select(Show)),
            }
        );

    private static string Show(Operation operation) =>
        operation switch
        {
            Operation.AcquireLock { Guards.IsDefault: true } acquire =>
                $"no guards {Show(acquire with { Guards = [] })}",
            Operation.Choose choose => $"choose {Show(new Transaction([], choose.If, choose.Then, choose.Else))}",
            _ => operation.GetType().Name + JsonSerializer.Serialize(operation, operation.GetType()),
        };
}
