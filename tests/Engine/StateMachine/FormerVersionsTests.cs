using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>Stores of format 3, which keep most superseded versions in the order of time.</summary>
public sealed class FormerVersionsTests : IDisposable
{
    private static readonly string[] _keys = ["a", "a\0", "b", "c", "d"];

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(false, 2, 0, 19)]
    [InlineData(true, 3, 17, 2)]
    public void The_first_entry_of_format_4_begins_the_format_for_good(bool raised, int format, int byTime, int byRow)
    {
        using (var store = RowStore.Open(_folder.Path))
        {
            store.DoEncoded(Encode(Put("a").ToOperation()), format: raised ? 4 : 3);
        }

        using (var store = RowStore.Open(_folder.Path))
        {
            var puts = Enumerable.Repeat(EntryCodec.EncodeTransaction(Put("a")), 19);
            store.Apply(2, 1, EntryOfFormat(1, time: 2, [.. puts]));
        }

        var database = Database.Open(_folder.Path, new RowStoreOptions());
        var found = (StoreFormat.Check(database), database.KeysOf(Family.Former), database.KeysOf(Family.History));
        bool hasFirst;
        using (var first = database.Get(Family.Former, Convert.FromHexString("0000000000000002" + "026b76" + "61")))
        {
            hasFirst = first.Found;
        }

        database.Leave();
        Assert.Equal(((byte)format, byTime, byRow), found);
        Assert.Equal(raised, hasFirst);
    }

    /// <summary>
    /// A range cleared after a revision has readers walk history; without one they go by the change log.
    /// </summary>
    [Theory, Essential]
    [InlineData(1, false)]
    [InlineData(2, false)]
    [InlineData(3, true)]
    [InlineData(4, true)]
    [InlineData(5, true)]
    public void Every_revision_reads_as_it_did_when_it_was_the_newest(int seed, bool clears)
    {
        var random = new Random(seed);
        List<Row?[]> states = [new Row?[_keys.Length]];
        using (var store = RowStore.Open(_folder.Path))
        {
            for (var step = 1; step <= 600; step++)
            {
                var isRaised = step > 60;
                store.DoEncoded(Next(random, clears && isRaised), format: isRaised ? EntryCodec.Format : 3);
                if (store.Applied.Revision == states.Count)
                {
                    states.Add([.. _keys.Select(key => store.Row(key))]);
                }

                if (step % 150 == 0)
                {
                    Compare(store, states);
                    Sweep(store, store.Applied.Revision - random.Next(100));
                    Compare(store, states);
                }
            }

            store.Do(Put("new"));
            Sweep(store, store.Applied.Revision);
        }

        Assert.Equal(0, StoreSurvey.Of(_folder.Path, TestContext.Current.CancellationToken).Versions);
    }

    private static byte[] Encode(params Operation[] operations) =>
        EntryCodec.EncodeTransaction(Transaction.Of(operations));

    private static byte[] Next(Random random, bool clears)
    {
        var key = _keys[random.Next(_keys.Length)];
        var put = Put(key, $"{random.Next()}").ToOperation();
        return random.Next(50) switch
        {
            0 or 1 => Encode(Delete(key).ToOperation()),
            2 => Encode(Delete(key).ToOperation(), put),
            3 => Encode(Put(key, new string('v', FormerVersions.MaxRowLength)).ToOperation()),
            4 when clears => EntryCodec.EncodeTransaction(
                new Clearing(Transaction.Of(), Table, Range(key, ""), default)
            ),
            < 10 => Encode(put, Put("b").ToOperation()),
            _ => Encode(put),
        };
    }

    private static void Sweep(RowStore store, long floor)
    {
        store.Do(new Operation.Compact(floor));
        store.Settle(long.MaxValue, long.MaxValue, TestContext.Current.CancellationToken);
        store.SweepHistory(long.MaxValue, TestContext.Current.CancellationToken);
    }

    private static void Compare(RowStore store, List<Row?[]> states)
    {
        using var view = store.Read();
        using var walk = view.Changes(new ChangePosition(Math.Max(1, view.OldestRevision)));
        while (walk.NextTransaction())
        {
            var revision = (int)walk.Revision;
            var rows = states[revision].OfType<Row>().Select(Describe);
            Assert.Equal(
                states[revision].Select(Describe),
                _keys.Select(key => Describe(view.Get(Table, Bytes(key), revision)))
            );
            Assert.Equal(rows, view.Range(Table, KeyRange.All, revision).Select(Describe));
            Assert.Equal(rows.Reverse(), view.Range(Table, KeyRange.All, revision, descending: true).Select(Describe));
            while (walk.NextChange() && revision > view.OldestRevision)
            {
                var row = Array.IndexOf(_keys, Text(walk.Key.ToArray()));
                Assert.Equal(Describe(states[revision - 1][row]), Describe(walk.ReadBefore()));
                Assert.Equal(Describe(states[revision][row]), Describe(walk.ReadAfter()));
            }
        }

        Assert.Equal(states.Count - 1, walk.Revision);
    }
}
