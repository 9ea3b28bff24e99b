using System.Buffers.Binary;
using CsCheck;
using RaftCluster.Node.Features.Etcd.Snapshots;

namespace RaftCluster.Tests.Node.Features.Etcd.Snapshots;

public sealed class BoltFileTests
{
    [Fact, Long]
    public void Every_row_is_found_in_its_bucket_whatever_its_size() =>
        Gen.Select(Gen.Frequency((8, Gen.Int[0, 300]), (1, Gen.Int[0, 20_000])).Array[0, 2_000], Gen.Int[0, 3])
            .Seeded()
            .Sample(
                (lengths, few) =>
                {
                    var rows = lengths.Select((length, at) => new BoltRow(Key(at), Value(at, length))).ToList();
                    Check([
                        new BoltBucket("a", rows),
                        new BoltBucket("b", rows.Take(few).ToList()),
                        new BoltBucket("c", []),
                    ]);
                },
                iter: 60
            );

    [Theory]
    // About as many as fill one page, one branch, and a branch of branches.
    [InlineData(127)]
    [InlineData(128)]
    [InlineData(129)]
    [InlineData(21_209)]
    [InlineData(21_464)]
    [InlineData(60_000)]
    public void A_branch_never_has_a_single_child(int count) =>
        Check([
            new BoltBucket("a", Enumerable.Range(0, count).Select(at => new BoltRow(Key(at), new byte[7])).ToList()),
        ]);

    private static void Check(BoltBucket[] buckets)
    {
        var file = new BoltFile(buckets);
        var bytes = new MemoryStream();
        foreach (var piece in file.Read())
        {
            bytes.Write(piece.Span);
        }

        Assert.Equal(file.Length, bytes.Length);
        var read = new BoltReader(bytes.ToArray()).Buckets;
        Assert.Equal(buckets.Select(bucket => bucket.Name), read.Keys);
        foreach (var bucket in buckets)
        {
            Assert.Equal(
                bucket.Rows.Select(Text),
                read[bucket.Name].Select(row => Text(new BoltRow(row.Key, row.Value)))
            );
        }
    }

    private static string Text(BoltRow row) =>
        $"{Convert.ToHexString(row.Key.Span)} {Convert.ToHexString(row.Value.Span)}";

    private static byte[] Key(int at)
    {
        var key = new byte[9];
        BinaryPrimitives.WriteInt64BigEndian(key, at);
        return key;
    }

    private static byte[] Value(int at, int length)
    {
        var value = new byte[length];
        value.AsSpan().Fill((byte)at);
        return value;
    }
}
