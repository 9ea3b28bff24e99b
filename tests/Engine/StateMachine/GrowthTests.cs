using RaftCluster.StateMachine;

namespace RaftCluster.Tests.StateMachine;

public sealed class GrowthTests
{
    private static readonly byte[] _key = "k"u8.ToArray();

    public static TheoryData<bool, Operation> Operations =>
        new()
        {
            { true, new Operation.Put("kv", _key, _key, null, default) },
            { true, new Operation.Patch("t", _key, "{}"u8.ToArray(), MustExist: false) },
            { true, new Operation.Add("kv", _key, null, "1"u8.ToArray()) },
            { true, new Operation.Append("kv", _key, _key, null, 100) },
            { true, new Operation.GrantLease(1000, null) },
            { true, new Operation.AcquireLock("l", "me", 1000, Queue: true, []) },
            { true, new Operation.Rewrite("kv", _key, null, null) },
            { true, new Operation.MergeChanges(1, _key) },
            { false, new Operation.MergeChanges(0, _key) },
            { true, new Operation.MergeRow("t", _key) },
            { true, new Operation.Choose([], [], [new Operation.Put("kv", _key, _key, null, default)]) },
            { false, new Operation.Choose([], [new Operation.Get("kv", _key)], []) },
            { true, new Operation.Import("kv", _key, _key, Lease: 0, Version: 1, BeginsRevision: true) },
            { false, new Operation.Import("kv", _key, default, Lease: 0, Version: 0, BeginsRevision: true) },
            { true, new Operation.Upload(null, 100, [], [], []) },
            { false, new Operation.ForgetDevice(_key) },
            { true, new Operation.DefineIndex("t", "i", ["c"], IsUnique: false) },
            { false, new Operation.DefineIndex("t", "i", [], IsUnique: false) },
            { true, new Operation.StepIndex("t", 1, StaleAt: 0, [_key], IsLast: true) },
            { false, new Operation.StepIndex("t", 1, StaleAt: 2, [_key], IsLast: true) },
            { true, new Operation.FillIndex("t", 1, ReadAt: 1, [new(_key, _key)], IsLast: true) },
            { false, new Operation.WidenIndexes("t") },
            { false, new Operation.RenewExpiry(1) },
            { false, new Operation.TrimLease(1, 1, 0, [new RowName("kv", _key)]) },
            { false, new Operation.SaveProgress("s", ProgressPart.Position, _key, Term: 1, Definition: 1) },
            { false, new Operation.Delete("kv", _key) },
            { false, new Operation.DeleteRange("kv", default, default) },
            { false, new Operation.Get("kv", _key) },
            { false, new Operation.Range("kv", default, default, 10) },
            { false, new Operation.EndLeases([1], 0) },
            { false, new Operation.ReleaseLock("l", "me", 0, Force: false, DropGuard: false) },
            { false, new Operation.LeaveQueue("l", "me") },
            { false, new Operation.Compact(7) },
        };

    [Theory, MemberData(nameof(Operations))]
    public void Operation_that_makes_or_rewrites_rows_grows_in_either_branch(bool grows, Operation operation)
    {
        var delete = new Operation.Delete("kv", _key);
        Assert.Equal(
            grows,
            Growth.MayGrow(EntryCodec.EncodeTransaction(new Transaction([], [], [delete, operation], [])))
        );
        Assert.Equal(
            grows,
            Growth.MayGrow(EntryCodec.EncodeTransaction(new Transaction([], [], [delete], [operation])))
        );
    }

    [Fact]
    public void Every_operation_is_one_or_the_other()
    {
        var known = Operations.Select(row => row.Data.Item2.GetType()).ToHashSet();
        Assert.All(
            typeof(Operation).GetNestedTypes().Where(type => type.IsSubclassOf(typeof(Operation))),
            type => Assert.Contains(type, known)
        );
    }

    [Fact]
    public void A_single_put_grows_and_a_single_delete_does_not()
    {
        Assert.True(
            Growth.MayGrow(EntryCodec.EncodeTransaction(new Command.Put("kv", _key, _key, null, Precondition.None)))
        );
        Assert.False(Growth.MayGrow(EntryCodec.EncodeTransaction(new Command.Delete("kv", _key, Precondition.None))));
        Assert.False(Growth.MayGrow(EntryCodec.EncodeTransaction(new Command.DeleteRange("kv", default, default))));
    }

    [Fact]
    public void Growth_is_asked_before_an_envelope_is_put_around() =>
        Assert.Throws<ExpectationException>(() =>
            Growth.MayGrow(
                EntryCodec.EncodeInEnvelope(
                    null,
                    [],
                    EntryCodec.EncodeTransaction(new Command.Delete("kv", _key, Precondition.None))
                )
            )
        );
}
