using System.Buffers;

namespace RaftCluster.Node.Features.Etcd.Snapshots;

/// <summary>
/// Writes one B+ tree of a <see cref="BoltFile"/> bottom-up, from sorted rows: each page is written when it is full,
/// and the root last.
/// </summary>
/// <param name="pages">Receives the pages.</param>
/// <param name="flags">The flags of each row: 0, or 1 if the row is a bucket.</param>
internal sealed class BoltTree(BoltPages pages, uint flags)
{
    private readonly ArrayBufferWriter<byte> _data = new(BoltPages.Length);
    private readonly List<(int Key, int Value)> _rows = [];
    private readonly List<Level> _levels = [];
    private byte[] _first = [];

    /// <summary>Adds a row, whose key must be greater than the previous one.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (
            _rows.Count > 0
            && BoltPages.OverheadOf(_rows.Count + 1) + _data.WrittenCount + key.Length + value.Length > BoltPages.Length
        )
        {
            EndLeaf();
        }

        if (_rows.Count == 0)
        {
            _first = key.ToArray();
        }

        _rows.Add((key.Length, value.Length));
        _data.Write(key);
        _data.Write(value);
    }

    /// <summary>Writes the remaining pages.</summary>
    /// <returns>The root's page.</returns>
    public ulong End()
    {
        if (_rows.Count > 0 || _levels.Count == 0)
        {
            EndLeaf();
        }

        for (var at = 0; ; at++)
        {
            var level = _levels[at];
            if (at == _levels.Count - 1 && level.Children.Count == 1)
            {
                return level.Children[0].Page;
            }

            EndBranch(at, level.Children.Count);
        }
    }

    private void EndLeaf()
    {
        var page = pages.Begin(BoltPageKind.Leaf, _rows.Count, _data.WrittenCount);
        var at = BoltPages.OverheadOf(_rows.Count) - BoltPages.HeaderLength;
        foreach (var (key, value) in _rows)
        {
            // The offset of a row's bytes is relative to its own descriptor.
            pages.U32(flags);
            pages.U32((uint)at);
            pages.U32((uint)key);
            pages.U32((uint)value);
            at += key + value - BoltPages.ElementLength;
        }

        pages.Bytes(_data.WrittenSpan);
        pages.End();
        _data.ResetWrittenCount();
        _rows.Clear();
        AddChild(0, _first, page);
    }

    private void AddChild(int at, byte[] key, ulong page)
    {
        if (at == _levels.Count)
        {
            _levels.Add(new Level());
        }

        var level = _levels[at];
        if (BoltPages.OverheadOf(level.Children.Count + 1) + level.KeyBytes + key.Length > BoltPages.Length)
        {
            // Keep one child back, so that the next page has two. bbolt crashes when it rebalances a branch with a
            // single child.
            EndBranch(at, level.Children.Count - 1);
        }

        level.Children.Add((key, page));
        level.KeyBytes += key.Length;
    }

    private void EndBranch(int at, int count)
    {
        var level = _levels[at];
        var children = level.Children[..count];
        var page = pages.Begin(BoltPageKind.Branch, count, children.Sum(static child => child.Key.Length));
        var offset = BoltPages.OverheadOf(count) - BoltPages.HeaderLength;
        foreach (var (key, child) in children)
        {
            pages.U32((uint)offset);
            pages.U32((uint)key.Length);
            pages.U64(child);
            offset += key.Length - BoltPages.ElementLength;
        }

        foreach (var (key, _) in children)
        {
            pages.Bytes(key);
        }

        pages.End();
        level.Children.RemoveRange(0, count);
        level.KeyBytes = level.Children.Sum(static child => child.Key.Length);
        AddChild(at + 1, children[0].Key, page);
    }

    /// <summary>The pages of one level that have no parent yet, each with its first key.</summary>
    private sealed class Level
    {
        public List<(byte[] Key, ulong Page)> Children { get; } = [];

        public int KeyBytes { get; set; }
    }
}
