using System.Text;
using RaftCluster.Node.Features.Leaderless;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage;
using RaftCluster.StateMachine.Storage.Replicas;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Leaderless;

/// <summary>Pages of a placed table skip the partitions whose next rows they know, and miss no row by that.</summary>
public sealed class KeyGapsTests : IDisposable
{
    private const int Count = 16;

    private readonly TemporaryFolder _folder = new();
    private readonly SortedSet<string> _keys = new(StringComparer.Ordinal);
    private readonly long[] _writes = new long[Count];
    private readonly ReplicaStore _store;
    private readonly KeyGaps _gaps;

    public KeyGapsTests()
    {
        _store = ReplicaStore.Open(_folder.Sub("rows"), new RowStoreOptions { BlockCacheBytes = 8 << 20 });
        _gaps = new KeyGaps(partition => _writes[StorageKeys.NumberOf(partition)]);
    }

    [Fact]
    public void Pages_between_random_writes_have_the_rows_of_the_model()
    {
        var random = new Random(51);
        for (var step = 0; step < 3000; step++)
        {
            if (random.Next(4) == 0)
            {
                Toggle(Key());
                continue;
            }

            var from = random.Next(3) == 0 ? "" : Key();
            var to = random.Next(3) == 0 ? null : Key();
            var descending = random.Next(2) == 0;
            if (to is not null && string.CompareOrdinal(from, to) >= 0)
            {
                continue;
            }

            var inRange = _keys.Where(key =>
                string.CompareOrdinal(key, from) >= 0 && string.CompareOrdinal(key, to ?? "~") < 0
            );
            Assert.Equal((descending ? inRange.Reverse() : inRange).Take(3), Read(from, to, 3, descending, out _));
        }

        string Key() => $"k{random.Next(100):00}";
    }

    [Fact]
    public void Next_page_seeks_only_the_partitions_of_the_last_one()
    {
        Enumerable.Range(0, 200).ToList().ForEach(at => Toggle($"k{at:000}"));
        var page = Read("", null, 1, descending: false, out var first);
        Assert.Equal(Count, first);

        while (page is [var last])
        {
            page = Read(last + '\0', null, 1, descending: false, out var unknown);
            Assert.Equal(0, unknown);
        }
    }

    public void Dispose()
    {
        _store.Dispose();
        _folder.Dispose();
    }

    private static byte[] Place(int number, string key) =>
        StorageKeys.Of(StorageKeys.Partition(1, number), Encoding.UTF8.GetBytes(key));

    private void Toggle(string key)
    {
        var number = StorageKeys.NumberOf(Encoding.UTF8.GetBytes(key), Count);
        var entry = new ReplicaEntry();
        entry.Add(
            _keys.Add(key) || !_keys.Remove(key) ? ReplicaChangeKind.Put : ReplicaChangeKind.Remove,
            Place(number, key),
            [1]
        );
        _store.Apply(_store.Applied + 1, entry.End());
        _writes[number]++;
    }

    private string[] Read(string from, string? to, int rows, bool descending, out int unknown)
    {
        (byte[] From, byte[] To)[] ranges =
        [
            .. Enumerable
                .Range(0, Count)
                .Select(at => (Place(at, from), to is null ? Place(at + 1, "") : Place(at, to))),
        ];
        var gaps = _gaps.For(ranges);
        unknown = ranges.Count(range => gaps.Narrow(range.From, range.To, descending) is null);
        return
        [
            .. _store
                .ReadByKey(ranges, rows, long.MaxValue, descending, gaps)
                .Select(row => Encoding.UTF8.GetString(row.StorageKey.AsSpan(StorageKeys.PrefixLength))),
        ];
    }
}
