using System.Text;
using CsCheck;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Random keys, values and commands, small enough to meet each other often.</summary>
internal static class Generated
{
    /// <summary>Keys of the bytes that matter to encodings and bounds, many of them prefixes of each other.</summary>
    public static readonly Gen<byte[]> Key = Gen.Frequency(
        (20, Gen.OneOf<byte>(0, 1, (byte)'a', (byte)'b', 0xfe, 0xff).Array[1, 3]),
        (1, Gen.Select(Gen.Const((byte)0), Gen.Int[1000, 1024], (of, length) => Filled(length, of))),
        (1, Gen.Select(Gen.Const((byte)0xff), Gen.Int[1000, 1024], (of, length) => Filled(length, of)))
    );

    /// <summary>A range's end: a key, or none.</summary>
    public static readonly Gen<byte[]> Bound = Gen.Frequency((6, Key), (1, Gen.Const(Array.Empty<byte>())));

    public static readonly Gen<string> Table = Gen.Frequency((4, Gen.Const("kv")), (1, Gen.Const("k")));

    public static readonly Gen<byte[]> Value = Gen.Frequency(
        (10, Gen.Byte.Array[0, 20]),
        (1, Gen.Byte.Array[2000, 4000])
    );

    public static readonly Gen<string?> ContentType = Gen.OneOf<string?>(null, "text/plain", "application/json", "a/ü");

    public static readonly Gen<Precondition> Precondition = Gen.Select(
        Gen.Enum<PreconditionKind>(),
        Gen.Long[1, 6].Array[0, 3],
        (kind, revisions) => new Precondition(kind, kind >= PreconditionKind.RevisionIn ? [.. revisions] : [])
    );

    public static readonly Gen<Command> Command = Gen.Frequency(
        (
            6,
            Gen.Select(
                Table,
                Key,
                Value,
                ContentType,
                Precondition,
                (table, key, value, contentType, when) => (Command)new Command.Put(table, key, value, contentType, when)
            )
        ),
        (2, Gen.Select(Table, Key, Precondition, (table, key, when) => (Command)new Command.Delete(table, key, when))),
        (1, Gen.Select(Table, Bound, Bound, (table, start, end) => (Command)new Command.DeleteRange(table, start, end)))
    );

    /// <summary>
    /// JSON objects of few members and few values, so that patches and sums meet numbers and each other.
    /// </summary>
    public static readonly Gen<byte[]> Object = Gen.Select(
            Gen.OneOf("a", "b", "c"),
            Gen.OneOf(
                "1",
                "-2.50",
                "1e2",
                "\"x\"",
                "\"y\"",
                "null",
                "true",
                "[1,2]",
                "{\"a\":1,\"d\":null}",
                "{\"b\":2}"
            ),
            (name, value) => (name, value)
        )
        .Array[0, 3]
        .Select(members =>
            Encoding.ASCII.GetBytes(
                $"{{{string.Join(',', members.DistinctBy(member => member.name).Select(member => $"\"{member.name}\":{member.value}"))}}}"
            )
        );

    public static readonly Gen<byte[]> Number = Gen.OneOf(
            "0",
            "1",
            "7",
            "-3",
            "0.5",
            "-1.25",
            "2e3",
            "5E-2",
            "12345678901234567890"
        )
        .Select(Encoding.ASCII.GetBytes);

    /// <summary>What a member counts as that is not there; often nothing.</summary>
    public static readonly Gen<byte[]> Missing = Gen.OneOf(Gen.Const(Array.Empty<byte>()), Number);

    public static readonly Gen<byte[]> AnyValue = Gen.Frequency((3, Object), (3, Number), (2, Value));

    /// <summary>Leases that a test has made as rows, some that it may not have made, and new ones.</summary>
    public static readonly Gen<LeaseChoice> Lease = Gen.Frequency(
        (6, Gen.Const(default(LeaseChoice))),
        (3, Gen.Long[1, 3].Select(id => new LeaseChoice(id, 0))),
        (2, Gen.Const(new LeaseChoice(0, 5_000)))
    );

    /// <summary>
    /// Leases that come and go, some with ids that revisions are about to have. They stand alone in a transaction.
    /// </summary>
    public static readonly Gen<Operation> LeaseOperation = Gen.OneOf(
        Gen.Select(
            Gen.OneOf(Gen.Long[0, 3], Gen.Long[0, 400], Gen.Long[long.MaxValue - 2, long.MaxValue]),
            Gen.Bool,
            (id, isLarge) => (Operation)new Operation.GrantLease(7_000, "me") { Id = id, IsLarge = isLarge }
        ),
        Gen.Select(
            Gen.OneOf(Gen.Long[1, 3], Gen.Long[1, 400], Gen.Long[long.MaxValue - 2, long.MaxValue]).Array[1, 9],
            Gen.Int[0, 3],
            Gen.Bool,
            (ids, term, isMade) =>
                (Operation)new Operation.EndLeases([.. ids], term) { Created = isMade ? [.. ids] : [] }
        )
    );

    public static readonly Gen<Operation> Operation = Gen.Frequency(
        (
            8,
            Gen.Select(
                Table,
                Key,
                AnyValue,
                ContentType,
                Lease,
                (table, key, value, contentType, lease) =>
                    (Operation)new Operation.Put(table, key, value, contentType, lease)
            )
        ),
        (
            1,
            Gen.Select(
                Table,
                AnyValue,
                Lease,
                (table, value, lease) =>
                    (Operation)new Operation.Put(table, default, value, null, lease, KeyIsRevision: true)
            )
        ),
        (3, Gen.Select(Table, Key, (table, key) => (Operation)new Operation.Delete(table, key))),
        (
            1,
            Gen.Select(
                Table,
                Bound,
                Bound,
                (table, start, end) => (Operation)new Operation.DeleteRange(table, start, end)
            )
        ),
        (3, Gen.Select(Table, Key, (table, key) => (Operation)new Operation.Get(table, key))),
        (
            4,
            Gen.Select(
                Table,
                Bound,
                Bound,
                Gen.Int[1, 4],
                Gen.Bool.Array[3],
                (table, start, end, limit, flags) =>
                    (Operation)new Operation.Range(table, start, end, limit, flags[0], flags[1], flags[2])
            )
        ),
        (
            2,
            Gen.Select(
                Table,
                Key,
                AnyValue,
                Gen.Long[0, 3],
                Gen.Bool.Array[2],
                (table, key, value, lease, kept) =>
                    (Operation)
                        new Operation.Rewrite(
                            table,
                            key,
                            kept[0] ? (ReadOnlyMemory<byte>?)null : value,
                            kept[1] ? null : lease
                        )
            )
        ),
        (
            1,
            Gen.Select(
                Table,
                Bound,
                Bound,
                (table, start, end) => (Operation)new Operation.Range(table, start, end, int.MaxValue)
            )
        ),
        (
            3,
            Gen.Select(
                Table,
                Key,
                Object,
                Gen.Bool,
                (table, key, patch, keepNulls) =>
                    (Operation)new Operation.Patch(table, key, patch, MustExist: false, keepNulls)
            )
        ),
        (
            3,
            Gen.Select(
                Table,
                Key,
                Gen.OneOf<string?>(null, "a", "b"),
                Number,
                Gen.Bool,
                Missing,
                (table, key, column, amount, mustExist, missing) =>
                    (Operation)new Operation.Add(table, key, column, amount, mustExist, missing)
            )
        ),
        (
            2,
            Gen.Select(
                Table,
                Key,
                AnyValue,
                Gen.OneOf<string?>(null, "text/plain"),
                Gen.Int[0, 60],
                (table, key, value, type, longest) => (Operation)new Operation.Append(table, key, value, type, longest)
            )
        ),
        (
            1,
            Gen.Select(
                Gen.Long[1, 3],
                (id) => (Operation)new Operation.Delete(SystemTables.Leases, Encoding.ASCII.GetBytes($"{id}"))
            )
        ),
        (
            1,
            Gen.Select(
                Gen.Long[1, 3],
                (id) =>
                    (Operation)
                        new Operation.Put(
                            SystemTables.Leases,
                            Encoding.ASCII.GetBytes($"{id}"),
                            Encoding.ASCII.GetBytes($"{{\"ttl\":{1000 * id},\"implicit\":false,\"created\":1}}"),
                            "application/json"
                        )
            )
        )
    );

    private static readonly Gen<Comparison> _ordering = Gen.Enum<Comparison>().Where(one => !one.IsColumnOnly());

    public static readonly Gen<Condition> Condition = Gen.OneOf(
        Gen.Select(
            Table,
            Key,
            _ordering,
            Gen.Long[0, 3],
            (table, key, comparison, lease) =>
                RaftCluster.StateMachine.Condition.OnNumber(table, key, ConditionSubject.Lease, comparison, lease)
        ),
        Gen.Select(
            Table,
            Key,
            Bound,
            _ordering,
            AnyValue,
            Gen.Bool,
            (table, key, end, comparison, value, ofValue) =>
                (
                    ofValue
                        ? RaftCluster.StateMachine.Condition.OnValue(table, key, comparison, value)
                        : RaftCluster.StateMachine.Condition.OnNumber(
                            table,
                            key,
                            ConditionSubject.Version,
                            comparison,
                            value.Length % 3
                        )
                ) with
                {
                    End = end,
                }
        ),
        Gen.Select(
            Table,
            Key,
            Gen.OneOf(
                ConditionSubject.Revision,
                ConditionSubject.Version,
                ConditionSubject.Created,
                ConditionSubject.Exists
            ),
            _ordering,
            Gen.Long[0, 5],
            (table, key, subject, comparison, number) =>
                RaftCluster.StateMachine.Condition.OnNumber(table, key, subject, comparison, number)
        ),
        Gen.Select(
            Table,
            Key,
            _ordering,
            AnyValue,
            (table, key, comparison, value) => RaftCluster.StateMachine.Condition.OnValue(table, key, comparison, value)
        ),
        Gen.Select(
            Table,
            Key,
            _ordering,
            Number,
            (table, key, comparison, amount) =>
                RaftCluster.StateMachine.Condition.OnAmount(table, key, comparison, amount)
        ),
        Gen.Select(
            Table,
            Key,
            Gen.OneOf("a", "b"),
            Gen.Enum<Comparison>(),
            Gen.OneOf(Object, Number, Gen.OneOf("null", "true", "\"x\"").Select(Encoding.ASCII.GetBytes)),
            Missing,
            (table, key, column, comparison, json, missing) =>
                RaftCluster.StateMachine.Condition.OnColumn(table, key, column, comparison, json, missing)
        ),
        Gen.Select(
            Table,
            Key,
            Precondition.Where(when => when.Kind != PreconditionKind.None),
            (table, key, when) => RaftCluster.StateMachine.Condition.From(table, key, when)!
        )
    );

    /// <summary>An operation, or a transaction within the transaction.</summary>
    public static readonly Gen<Operation> OperationOrChoice = Gen.Frequency(
        (12, Operation),
        (
            1,
            Gen.Select(
                Condition.Array[0, 2],
                Operation.Array[0, 3],
                Operation.Array[0, 3],
                (conditions, then, otherwise) =>
                    (Operation)
                        new Operation.Choose(
                            [.. conditions],
                            [.. then],
                            [new Operation.Choose([.. conditions], [.. otherwise], [.. then])]
                        )
            )
        )
    );

    public static readonly Gen<Transaction> Transaction = Gen.Select(
        Gen.Frequency((9, Gen.Const(0L)), (1, Gen.Const(3L))),
        Condition.Array[0, 2],
        OperationOrChoice.Array[0, 6],
        OperationOrChoice.Array[0, 4],
        (required, conditions, then, otherwise) =>
            new Transaction(
                required == 0 ? [] : [new TableRequirement("kv", required)],
                [.. conditions],
                [.. then],
                [.. otherwise]
            )
    );

    public static readonly Gen<Command[]> Commands = Command.Array[0, 8];

    private static byte[] Filled(int length, byte of)
    {
        var bytes = new byte[length];
        Array.Fill(bytes, of);
        return bytes;
    }
}
