using System.Buffers.Binary;
using System.Text;

namespace RaftCluster.Tests.Node.Features.Etcd.Snapshots;

/// <summary>Reads a file of bbolt by its description, and holds its pages to bbolt's rules.</summary>
internal sealed class BoltReader
{
    private const int PageLength = 4096;

    private readonly byte[] _file;
    private readonly HashSet<ulong> _seen = [0, 1, 2];

    public BoltReader(byte[] file)
    {
        _file = file;
        Assert.Equal(0, file.Length % PageLength);
        foreach (var page in (ulong[])[0, 1])
        {
            var at = (int)page * PageLength;
            Assert.Equal((page, 4), (U64(at), U16(at + 8)));
            Assert.Equal((0xED0CDAED, 2u, (uint)PageLength), (U32(at + 16), U32(at + 20), U32(at + 24)));
            Assert.Equal((ulong)(file.Length / PageLength), U64(at + 16 + 40));
            Assert.Equal(page, U64(at + 16 + 48));
        }

        // No free pages.
        Assert.Equal((2ul, 16, 0), (U64(2 * PageLength), U16((2 * PageLength) + 8), U16((2 * PageLength) + 10)));
        foreach (var (name, root) in Walk(U64(32), isRoot: true, flags: 1))
        {
            Buckets.Add(
                Encoding.UTF8.GetString(name),
                [.. Walk(BinaryPrimitives.ReadUInt64LittleEndian(root), isRoot: true, flags: 0)]
            );
        }

        // Each page is in use, and by one tree.
        Assert.Equal(file.Length / PageLength, _seen.Count);
    }

    /// <summary>All rows of each bucket, in their order.</summary>
    public Dictionary<string, List<(byte[] Key, byte[] Value)>> Buckets { get; } = new(StringComparer.Ordinal);

    private IEnumerable<(byte[] Key, byte[] Value)> Walk(ulong page, bool isRoot, uint flags)
    {
        var at = (int)page * PageLength;
        Assert.Equal(page, U64(at));
        for (var part = 0ul; part <= U32(at + 12); part++)
        {
            Assert.True(_seen.Add(page + part));
        }

        var count = U16(at + 10);
        byte[]? last = null;
        for (var row = 0; row < count; row++)
        {
            var element = at + 16 + (row * 16);
            if (U16(at + 8) == 1)
            {
                Assert.True(count >= 2, "a branch has two children at least");
                var first = Slice(element + (int)U32(element), (int)U32(element + 4));
                var isFirst = true;
                foreach (var inner in Walk(U64(element + 8), isRoot: false, flags))
                {
                    Assert.True(!isFirst || inner.Key.AsSpan().SequenceEqual(first));
                    isFirst = false;
                    yield return inner;
                }

                continue;
            }

            Assert.Equal((2, flags), (U16(at + 8), U32(element)));
            var key = Slice(element + (int)U32(element + 4), (int)U32(element + 8));
            Assert.True(last is null || last.AsSpan().SequenceCompareTo(key) < 0);
            last = key;
            yield return (key, Slice(element + (int)U32(element + 4) + key.Length, (int)U32(element + 12)));
        }

        Assert.True(isRoot || count > 0);
    }

    private byte[] Slice(int at, int length) => _file.AsSpan(at, length).ToArray();

    private ushort U16(int at) => BinaryPrimitives.ReadUInt16LittleEndian(_file.AsSpan(at));

    private uint U32(int at) => BinaryPrimitives.ReadUInt32LittleEndian(_file.AsSpan(at));

    private ulong U64(int at) => BinaryPrimitives.ReadUInt64LittleEndian(_file.AsSpan(at));
}
