using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;
using static RaftCluster.Tests.StateMachine.Entries;

namespace RaftCluster.Tests.StateMachine;

/// <summary>
/// Keys of more than 1,024 bytes, through all that the store keeps of them.
/// </summary>
public sealed class LongKeyTests
{
    private static readonly int[] _lengths = [1025, 65_534, 65_535, 70_000, FieldLimits.MaximumLongKeyLength];

    [Fact]
    public void Write_that_stores_one_has_the_prefix_by_which_a_leader_finds_it()
    {
        var (usual, longer) = (new byte[1024], new byte[1025]);
        foreach (
            var of in (Func<byte[], byte[]>[])
                [
                    key => EntryCodec.EncodeTransaction(new Command.Put("kv", key, default, null, Precondition.None)),
                    key => EntryCodec.EncodeTransaction(new Command.Delete("kv", key, Precondition.None)),
                    key => EntryCodec.EncodeTransaction(new Command.DeleteRange("kv", default, key)),
                    key => EntryCodec.EncodeTransaction(Transaction.Of(new Operation.Put("kv", key, default, null))),
                    key =>
                        EntryCodec.EncodeTransaction(
                            Transaction.Of(new Operation.Add("kv", key, null, "1"u8.ToArray()))
                        ),
                    key =>
                        EntryCodec.EncodeTransaction(
                            Transaction.Of(new Operation.Choose([], [], [new Operation.Put("kv", key, default, null)]))
                        ),
                ]
        )
        {
            Assert.Equal(0, EntryCodec.FormatOf(of(usual)));
            Assert.Equal(EntryCodec.FormatOfLongKeys, EntryCodec.FormatOf(of(longer)));
            Assert.Equal(4, EntryCodec.FormatOf(EncodeInEnvelope(of(longer))));
        }

        static byte[] EncodeInEnvelope(byte[] transaction) =>
            EntryCodec.EncodeInEnvelope(new IdempotencyOptions("once", 1UL, 1000, 10), [], transaction);
    }

    [Theory]
    [InlineData(1024)]
    [InlineData(1088)]
    [InlineData(1150)]
    [InlineData(1151)]
    public void First_key_of_zeros_near_the_usual_limit_has_a_history(int length)
    {
        // A new store has no buffer that an earlier key has grown.
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Sub("rows"));
        var key = new string('\0', length);
        store.Do(Put(key, "1"));
        var written = store.Applied.Revision;

        store.Do(Delete(key));

        Assert.Null(store.Value(key));
        Assert.Equal("1", store.Value(key, written));
        Assert.Equal([key], store.Keys(Range(key, key + "\0"), written));
    }

    [Fact]
    public void Rows_with_long_keys_are_written_read_changed_followed_and_removed()
    {
        using var folder = new TemporaryFolder();
        using var store = RowStore.Open(folder.Sub("rows"));
        // Zeros take twice the room in history; and each is the beginning of the next.
        var keys = _lengths.Select(length => new byte[length]).ToList();
        foreach (var key in keys)
        {
            Assert.IsType<Outcome.Written>(
                store.Do(new Command.Put("kv", key, "1"u8.ToArray(), null, Precondition.None))[0]
            );
        }

        var first = store.Applied.Revision;
        store.Do(new Operation.GrantLease(5_000, null));
        var lease = new LeaseChoice(store.Applied.Revision, 0);
        store.Do([.. keys.Select(key => (Operation)new Operation.Put("kv", key, "2"u8.ToArray(), null, lease))]);
        store.Do(new Command.Delete("kv", keys[1], Precondition.None));
        Check(store, keys, first, lease.Id);

        // From a copy, as a follower is sent one, and after a restart.
        store.Flush();
        store.Checkpoint(folder.Sub("copy"));
        using var other = RowStore.Open(folder.Sub("other"));
        other.SwitchTo(folder.Sub("copy"));
        Check(other, keys, first, lease.Id);

        store.Do(new Operation.EndLeases([lease.Id], 0));
        Assert.Empty(store.Keys(KeyRange.All));
        store.Do(new Command.Put("kv", keys[^1], "3"u8.ToArray(), null, Precondition.None));
        store.DoEncoded(
            EntryCodec.EncodeTransaction(new Clearing(Transaction.Of(), "kv", new KeyRange(keys[0], default), default))
        );
        Assert.Empty(store.Keys(KeyRange.All));
        Assert.Equal("3", store.Value(Text(keys[^1]), store.Applied.Revision - 1));
    }

    private static void Check(RowStore store, List<byte[]> keys, long first, long lease)
    {
        using var rows = store.Read();
        var now = rows.Position.Revision;
        Assert.Equal(_lengths, rows.Range("kv", KeyRange.All, first).Select(row => row.Key.Length));
        Assert.Equal(
            _lengths.Where(length => length != keys[1].Length),
            rows.Range("kv", KeyRange.All, now).Select(row => row.Key.Length)
        );
        Assert.Equal(4, rows.RowsOfLease(lease).Count());
        foreach (var key in keys)
        {
            Assert.Equal("1", Text(rows.Get("kv", key, first)!.Value));
            Assert.Equal("2", Text(rows.Get("kv", key, now - 1)!.Value));
            Assert.Equal(key != keys[1], rows.Get("kv", key, now) is not null);
        }

        using var changes = rows.Changes(new ChangePosition(now));
        Assert.True(changes.NextTransaction() && changes.NextChange());
        Assert.Equal(keys[1].Length, changes.Key.Length);
        Assert.Equal("2", Text(changes.ReadBefore()!.Value));
    }
}
