using CsCheck;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>The end of a large lease leaves its rows in place, and has the results of one that moves them.</summary>
public sealed class HiddenLeaseTests
{
    private const int Lazy = EntryFormats.Floor;

    private static readonly RowStoreOptions _always = new()
    {
        MinHiddenRows = 1,
        StepsBeforeSkip = 1,
        MinGapSteps = 2,
        CountRunChanges = 16,
    };
    private static readonly RowStoreOptions _never = new() { MinHiddenRows = long.MaxValue };
    private static readonly string[] _tables = ["t", "u"];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Lazy, 3_000, 10, true)]
    [InlineData(Lazy, 8, 1 << 20, true)]
    [InlineData(Lazy, 1_000, 10, false)]
    [InlineData(Lazy - 1, 3_000, 10, false)]
    public void Only_a_large_lease_after_the_upgrade_leaves_rows_to_settle(
        int version,
        int rows,
        int bytes,
        bool isLazy
    )
    {
        using var member = new MemberStore(version);
        member.Apply(Encode(Grant(1)));
        var puts = Enumerable.Range(0, rows).Select(row => PutOn(1, $"{row}", "t", new string('v', bytes)));
        member.Apply([.. puts.Chunk(100).Select(Encode)]);

        var outcome = Assert.Single(member.Apply(Encode(End(1))));

        Assert.EndsWith($"{new OperationResult.LeasesEnded(1, rows)}", outcome, StringComparison.Ordinal);
        Assert.Empty(member.Rows());
        Assert.Equal(isLazy ? rows : 0, member.Store.Settle(long.MaxValue, long.MaxValue, Cancellation));
        Assert.True(member.Store.IsSettled);
    }

    [Fact]
    public void Leases_that_end_faster_than_they_settle_stop_being_hidden()
    {
        using var member = new MemberStore(Lazy, _always);
        long[] ids = [.. Enumerable.Range(1, 300).Select(static id => (long)id)];
        member.Apply([.. ids.Select(static id => Encode(Grant(id), PutOn(id, $"{id}", "t", "v")))]);

        member.Apply(Encode(End(ids)));
        member.Restart();

        Assert.Empty(member.Rows());
        Assert.Equal(32, member.Store.Settle(long.MaxValue, long.MaxValue, Cancellation));
    }

    [Fact]
    public void Hidden_lease_is_stored_in_the_documented_bytes()
    {
        using var member = new MemberStore(Lazy, _always);
        member.Apply(Encode(Grant(7), PutOn(7, "a", "t", "v")));
        member.Apply(Encode(End(7)));

        var stored = Stored(member, Family.Meta)
            .Single(pair => pair.Key == Convert.ToHexString(MetaRecords.ClearedKey(2)));

        Golden.Matches("cleared-4", Convert.FromHexString(stored.Value));
        var read = ClearedRange.Read(MetaRecords.ClearedKey(2), Golden.Read("cleared-4"));
        Assert.Equal((2, 7, 2), (read.Revision, read.Lease, read.Bytes));
    }

    [Fact]
    public void Results_equal_those_of_an_eager_end_at_any_pace_of_settling() =>
        Gen.Int[0, int.MaxValue].Seeded().Sample(static seed => Compare(new Random(seed)), iter: 6);

    // With this seed, a jump over later rows would pass a hidden one, and show its older version from the history.
    [Fact]
    public void Scan_at_an_old_revision_passes_no_hidden_row() => Compare(new Random(1_547_708_501));

    private static void Compare(Random random)
    {
        using var eager = new MemberStore(Lazy, _never);
        using var idle = new MemberStore(Lazy, _always);
        using var busy = new MemberStore(Lazy, _always);
        All(
            EntryCodec.EncodeTransaction(
                Put("u", """{"columns":[{"name":"n","type":"number","nullable":true}]}""", table: SystemTables.Tables)
            ),
            Encode(new Operation.DefineIndex("u", "i", ["n"], false))
        );
        for (var step = 0; step < 120; step++)
        {
            All([
                .. Enumerable
                    .Range(0, random.Next(1, 7))
                    .Select(_ => RandomTransaction(random, eager.Store.Applied.Revision)),
            ]);
            switch (random.Next(20))
            {
                case < 6:
                    busy.Store.Settle(random.Next(1, 6), long.MaxValue, Cancellation);
                    break;
                case < 9:
                    busy.Store.SweepHistory(long.MaxValue, Cancellation);
                    break;
                case 9:
                    busy.Restart();
                    break;
                case 10:
                    busy.RestartOnSnapshot();
                    break;
            }
        }

        // Once everything is settled and swept, not even the files differ.
        All(Encode(new Operation.Compact(eager.Store.Applied.Revision)));
        var expected = Settled(eager);
        Assert.Equal(expected, Settled(idle));
        Assert.Equal(expected, Settled(busy));

        void All(params byte[][] transactions)
        {
            var outcomes = eager.Apply(transactions);
            var back = random.Next(30);
            var state = Observe(eager, back);
            foreach (var lazy in new[] { idle, busy })
            {
                Assert.Equal(outcomes, lazy.Apply(transactions));
                Assert.Equal(eager.Store.Applied, lazy.Store.Applied);
                Assert.Equal(state, Observe(lazy, back));
            }
        }
    }

    private static byte[] RandomTransaction(Random random, long revision)
    {
        long Id() => random.Next(1, 4);
        string Key() => $"{(char)('a' + random.Next(12))}";
        string Table() => _tables[random.Next(2)];
        Operation PutOnLease(long id) => PutOn(id, Key(), Table(), $$"""{"n":{{random.Next(200)}}}""");
        var (id, table) = (Id(), Table());
        var drop = Transaction.Of(new Operation.Delete(SystemTables.Tables, Bytes("t")));
        return random.Next(40) switch
        {
            0 => EntryCodec.EncodeTransaction(new Clearing(drop, "t", KeyRange.All, default)),
            1 => EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), table, Range(Key(), ""), default)),
            2 => EntryCodec.EncodeTransaction(DeleteRange(Key(), "z", table)),
            3 => EntryCodec.EncodeTransaction(Delete(Key(), table: table)),
            4 => Encode(new Operation.Compact(Math.Max(1, revision - random.Next(20)))),
            5 or 6 => EntryCodec.EncodeTransaction(Put(Key(), """{"n":1}""", table: table)),
            7 or 8 => Encode(new Operation.Range(table, Bytes(Key()), default, 100, CountOnly: random.Next(2) == 0)),
            9 => Encode(new Operation.Get(table, Bytes(Key()))),
            10 => Encode(PutOnLease(id), End(id), PutOnLease(0)),
            11 => Encode(End(id), Grant(id), PutOnLease(id)),
            < 16 => Encode(End(id, Id())),
            < 26 => Encode(Grant(id)),
            _ => Encode(PutOnLease(id), PutOnLease(id)),
        };
    }

    /// <summary>What readers see now, and up to some revisions back.</summary>
    private static List<string> Observe(MemberStore member, int back)
    {
        using var view = member.Store.Read();
        var old = Math.Max(Math.Max(1, view.OldestRevision), view.Position.Revision - back);
        List<string> seen = [.. member.Leases()];
        foreach (var table in _tables)
        {
            seen.Add($"{view.SizeOf(table)} {view.SizeOf(table, Range("c", "k"))}");
            foreach (var revision in new[] { old, view.Position.Revision })
            {
                seen.AddRange(view.Range(table, KeyRange.All, revision).Select(Describe));
                seen.AddRange(view.Range(table, Range("c", "k"), revision, descending: true).Select(Describe));
                seen.AddRange("abcdefghijkl".Select(key => Describe(view.Get(table, Bytes($"{key}"), revision))));
                seen.Add($"{view.Count(table, Range("c", "k"), revision)}");
            }
        }

        using var feed = view.Changes(new ChangePosition(old + 1));
        feed.ShowsIndexes = true;
        while (feed.NextTransaction())
        {
            while (feed.NextChange())
            {
                seen.Add($"{feed.Revision} {feed.Kind} {Describe(feed.ReadBefore())} {Describe(feed.ReadAfter())}");
            }
        }

        return seen;
    }

    private static KeyValuePair<string, string>[] Settled(MemberStore member)
    {
        member.Store.Settle(long.MaxValue, long.MaxValue, Cancellation);
        member.Store.SweepHistory(long.MaxValue, Cancellation);
        return Stored(member, Family.Rows, Family.LeaseRows, Family.History);
    }

    /// <summary>Closes the store, and reads its keys and values.</summary>
    private static KeyValuePair<string, string>[] Stored(MemberStore member, params Family[] families)
    {
        member.Store.Flush();
        member.Store.Dispose();
        List<KeyValuePair<string, string>> pairs = [];
        var database = Database.Open(member.Folder, new RowStoreOptions());
        try
        {
            foreach (var family in families)
            {
                using var cursor = new Cursor(database, family, snapshot: 0, from: [], to: []);
                for (var isValid = cursor.First(); isValid; isValid = cursor.Next())
                {
                    pairs.Add(new(Convert.ToHexString(cursor.Key), Convert.ToHexString(cursor.Value)));
                }
            }
        }
        finally
        {
            database.Leave();
        }

        return [.. pairs];
    }

    private static Operation.GrantLease Grant(long id) => new(10_000, null) { Id = id };

    private static Operation.EndLeases End(params long[] ids) => new([.. ids], Term: 0);

    private static Operation.Put PutOn(long lease, string key, string table, string value) =>
        new(table, Bytes(key), Bytes(value), null, new LeaseChoice(lease, 0));

    private static byte[] Encode(params Operation[] operations) =>
        EntryCodec.EncodeTransaction(Transaction.Of(operations));
}
