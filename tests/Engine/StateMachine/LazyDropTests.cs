using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Leases;
using RaftCluster.StateMachine.Replay;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>A drop does not visit the rows that are on leases, and has the results of one that does.</summary>
public sealed class LazyDropTests
{
    private const int Lazy = EntryFormats.Floor;

    private static readonly byte[] _drop = EntryCodec.EncodeTransaction(
        new Clearing(Transaction.Of(new Operation.Delete(SystemTables.Tables, Bytes("t"))), "t", KeyRange.All, default)
    );

    private static readonly byte[] _becomeSite = EntryCodec.EncodeTransaction(
        Put("$own", """{"name":"eu","id":"0000000000000001"}""", table: SystemTables.Sites)
    );

    [Fact]
    public void Drop_stores_its_range_and_its_note_in_the_documented_bytes()
    {
        using var member = new MemberStore(Lazy);
        member.Apply(Encode(PutOn(new(0, 5_000), "a")), _drop);
        member.Store.Dispose();

        var database = Database.Open(member.Folder, new RowStoreOptions());
        try
        {
            using var range = database.Get(Family.Meta, MetaRecords.ClearedKey(2));
            using var note = database.Get(Family.Meta, "note:left-over"u8);
            Golden.Matches("cleared-3", range.Bytes);
            Assert.Equal("0200000000000000", Convert.ToHexString(note.Bytes));
        }
        finally
        {
            database.Leave();
        }

        var read = ClearedRange.Read(MetaRecords.ClearedKey(2), Golden.Read("cleared-3"));
        Assert.Equal((2, true, 2), (read.Revision, read.StaysListed, read.Bytes));
    }

    [Fact]
    public void End_of_a_sweep_keeps_the_note_of_a_later_drop()
    {
        using var member = new MemberStore(Lazy);
        member.Apply(Encode(PutOn(new(0, 5_000), "a")), _drop, Encode(PutOn(new(0, 5_000), "a")), _drop);

        member.Apply(Encode(new Operation.EndLeases([1], Term: 1)), Notes.EncodeSwept(drop: 2));

        using var view = member.Store.Read();
        Assert.Equal(4, LeftOverLeases.DropOf(view));
    }

    [Fact]
    public void Drop_passes_no_keys_and_ends_no_leases()
    {
        using var member = new MemberStore(Lazy);
        member.Apply([.. Enumerable.Range(0, 1_000).Select(static row => Encode(PutOn(new(0, 5_000), $"{row}")))]);

        var before = ScannedKeys.All;
        var outcome = Assert.Single(member.Apply(_drop));

        Assert.Equal(before, ScannedKeys.All);
        Assert.EndsWith($"{new OperationResult.RangeDeleted(1_000)}", outcome, StringComparison.Ordinal);
        Assert.Equal(1_000, member.Store.Keys(KeyRange.All, table: SystemTables.Leases).Length);
        Assert.Empty(member.Leases());
    }

    [Fact]
    public void Left_over_lease_that_other_sites_know_is_not_renewed()
    {
        using var member = new MemberStore(Lazy);
        var renewal = Encode(new Operation.RenewExpiry(2));
        member.Apply(_becomeSite, Encode(PutOn(new(0, 5_000), "a")));
        var renewed = Assert.Single(member.Apply(renewal));

        var outcomes = member.Apply(_drop, renewal);

        Assert.EndsWith($"{new OperationResult.Merged(true)}", renewed, StringComparison.Ordinal);
        Assert.EndsWith($"{new OperationResult.Merged(false)}", outcomes[1], StringComparison.Ordinal);
        Assert.Empty(member.Leases());
        Assert.Equal(["2"], member.Store.Keys(KeyRange.All, table: SystemTables.Leases));
    }

    [Fact]
    public void Expiry_of_a_left_over_lease_spares_the_new_row_of_its_key()
    {
        using var member = new MemberStore(Lazy);
        member.Apply(Encode(PutOn(new(0, 5_000), "a")), Encode(PutOn(new(0, 5_000), "b")), _drop);
        member.Apply(Encode(PutOn(default, "a")));

        var outcome = Assert.Single(member.Apply(Encode(new Operation.EndLeases([1, 2], Term: 1))));

        Assert.EndsWith($"{new OperationResult.LeasesEnded(2, 0)}", outcome, StringComparison.Ordinal);
        Assert.Equal(["a"], member.Store.Keys(KeyRange.All, table: "t"));
    }

    [Fact]
    public void Dropped_rows_do_not_count_against_the_limit_of_their_lease()
    {
        using var member = new MemberStore(Lazy);
        member.Apply(Encode(new Operation.GrantLease(10_000, null)));
        var puts = Enumerable.Range(0, LeaseRecord.MaximumRows).Select(static row => PutOn(new(1, 0), $"{row}"));
        member.Apply([.. puts.Chunk(100).Select(Encode)]);
        var another = Encode(PutOn(new(1, 0), "new"));
        Assert.Contains(nameof(FailureKind.LeaseFull), member.Apply(another)[0], StringComparison.Ordinal);

        member.Apply(_drop, another);

        Assert.Equal(["1: t/new"], member.Leases());
    }

    [Theory, InlineData(false), InlineData(true)]
    public void Restore_has_the_same_hash_and_leases(bool isBaseAfterDrop)
    {
        using var member = new MemberStore(Lazy);
        using var folder = new TemporaryFolder();
        var copy = Path.Combine(folder.Path, "copy");
        member.Apply(Encode(PutOn(new(0, 5_000), "a")), Encode(PutOn(new(0, 5_000), "b")));
        if (isBaseAfterDrop)
        {
            member.Apply(_drop);
        }

        var since = member.Store.Checkpoint(copy).Revision;
        member.Apply(_drop, Encode(PutOn(default, "a")));

        using (var replay = HistoryReplay.Open(copy))
        {
            using var rows = member.Store.Read();
            using var walk = rows.Changes(new ChangePosition(since + 1));
            walk.ShowsRanges = true;
            while (walk.NextTransaction() && walk.NextChange())
            {
                replay.Begin(new RecordedTransaction(walk.Revision, walk.Term, walk.Index, walk.Time));
                if (walk.Kind == ChangeOperation.Clear)
                {
                    replay.Clear(Bytes("t"), KeyRange.All, walk.Size);
                }
                else
                {
                    replay.Write(walk.Kind, Bytes("t"), Bytes("a"), new(walk.Revision, 1, 0), [], "v"u8);
                }

                replay.Complete();
            }

            replay.End(member.Store.Applied, 0);
            replay.Flush();
        }

        using var restored = RowStore.Open(copy);
        using var view = restored.Read();
        var leases = view.Range(SystemTables.Leases, KeyRange.All, view.Position.Revision);
        Assert.Equal(member.Store.Applied.StateHash, view.Position.StateHash);
        Assert.Equal([true, true], leases.Select(LeftOverLeases.In(view)));
    }

    [Fact]
    public void Results_equal_those_of_an_eager_drop_at_any_pace_of_settling() =>
        Gen.Int[0, int.MaxValue].Seeded().Sample(static seed => Compare(new Random(seed)), iter: 12);

    private static void Compare(Random random)
    {
        using var eager = new MemberStore(Lazy - 1);
        using var idle = new MemberStore(Lazy);
        using var busy = new MemberStore(Lazy);
        List<long> ids = [1];
        All(Encode(new Operation.GrantLease(10_000, null)));

        // This many keys that come and go make the stores keep the rows of the first lease in memory.
        All(Encode([.. Enumerable.Range(0, 200).Select(static row => PutOn(new(1, 0), $"x{row}"))]));
        All(Encode(new Operation.DeleteRange("t", Bytes("x"), Bytes("y"))));
        for (var step = 0; step < 150; step++)
        {
            All([.. Enumerable.Range(0, random.Next(1, 5)).Select(_ => RandomTransaction(random, ids))]);
            ids = [.. ids.Union(eager.Leases().Select(static lease => long.Parse(lease.Split(':')[0], null)))];
            switch (random.Next(16))
            {
                case < 4:
                    busy.Store.Settle(random.Next(1, 4), long.MaxValue, TestContext.Current.CancellationToken);
                    break;
                case 4:
                    busy.Restart();
                    break;
                case 5:
                    busy.RestartOnSnapshot();
                    break;
                case 6 when step > 40:
                    All(_becomeSite);
                    break;
            }
        }

        void All(params byte[][] transactions)
        {
            var outcomes = eager.Apply(transactions);
            foreach (var lazy in new[] { idle, busy })
            {
                Assert.Equal(outcomes, lazy.Apply(transactions));
                Assert.Equal(eager.Rows(), lazy.Rows());
                Assert.Equal(eager.Leases(), lazy.Leases());
            }

            Assert.Equal(idle.Store.Applied, busy.Store.Applied);
        }
    }

    private static byte[] RandomTransaction(Random random, List<long> ids)
    {
        long Id() => random.Next(4) == 0 ? 1 : ids[^random.Next(1, Math.Min(ids.Count, 6) + 1)];
        string Key() => $"{(char)('a' + random.Next(6))}";
        string Table() => random.Next(4) == 0 ? "u" : "t";
        return random.Next(20) switch
        {
            0 or 1 => _drop,
            2 => EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), Table(), Range(Key(), ""), default)),
            3 => Encode(new Operation.GrantLease(10_000, null)),
            4 or 5 when Id() is > 1 and var id => Encode(new Operation.EndLeases([id], Term: 0)),
            6 => Encode(new Operation.Delete(Table(), Bytes(Key())), PutOn(new(Id(), 0), Key(), Table())),
            7 => EntryCodec.EncodeTransaction(Delete(Key(), table: Table())),
            8 => EntryCodec.EncodeTransaction(Put(Key(), table: Table())),
            9 => EntryCodec.EncodeTransaction(DeleteRange(Key(), "z", Table())),
            10 => Encode(new Operation.GrantLease(10_000, null) { Id = Id() }),
            11 => Encode(new Operation.RenewExpiry(Id())),
            < 14 => Encode(PutOn(new(0, 5_000), Key(), Table())),
            _ => Encode(PutOn(new(Id(), 0), Key(), Table())),
        };
    }

    private static Operation.Put PutOn(LeaseChoice lease, string key, string table = "t") =>
        new Operation.Put(table, Bytes(key), Bytes("v"), null, lease);

    private static byte[] Encode(params Operation[] operations) =>
        EntryCodec.EncodeTransaction(Transaction.Of(operations));
}
