using System.Buffers;

namespace RaftCluster.Node.Features.Etcd.Snapshots;

/// <summary>
/// Writes one B+ tree of a <see cref="BoltFile"/> bottom-up, from sorted rows: each page is written when it is full,
/// and the root last. That is the format of bbolt, in which etcd stores its snapshots.
/// </summary>
/// <param name="flags">The flags of each row: 0, or 1 if its value is a nested tree (a bucket).</param>
internal sealed class BoltTree(BoltPages pages, uint flags)
{
    // The leaf that is being filled: its keys and values, their lengths, and its first key.
    private readonly ArrayBufferWriter<byte> _data = new(BoltPages.Length);
    private readonly List<(int KeyLength, int ValueLength)> _rows = [];
    private byte[] _first = [];

    // Level 0 has the leaves, level 1 their parents, and so on.
    private readonly List<Level> _levels = [];

    /// <summary>Adds a row, whose key must be greater than the previous one.</summary>
    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        // A leaf has at least one row, however long that is.
        var lengthWithRow = BoltPages.OverheadOf(_rows.Count + 1) + _data.WrittenCount + key.Length + value.Length;
        if (_rows.Count > 0 && lengthWithRow > BoltPages.Length)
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
        // An empty tree has one empty leaf.
        if (_rows.Count > 0 || _levels.Count == 0)
        {
            EndLeaf();
        }

        // Give the pages of each level a parent, until the top level has a single page.
        for (var height = 0; ; height++)
        {
            var level = _levels[height];
            if (height == _levels.Count - 1 && level.Children.Count == 1)
            {
                return level.Children[0].Page;
            }

            EndBranch(height, level.Children.Count);
        }
    }

    private void EndLeaf()
    {
        var page = pages.Begin(BoltPageKind.Leaf, _rows.Count, _data.WrittenCount);
        var offset = BoltPages.OverheadOf(_rows.Count) - BoltPages.HeaderLength;
        foreach (var (keyLength, valueLength) in _rows)
        {
            // The page has a descriptor of ElementLength bytes for each row, and then the rows' bytes. The offset of a
            // row's bytes is relative to its own descriptor.
            pages.U32(flags);
            pages.U32((uint)offset);
            pages.U32((uint)keyLength);
            pages.U32((uint)valueLength);
            offset += keyLength + valueLength - BoltPages.ElementLength;
        }

        pages.Bytes(_data.WrittenSpan);
        pages.End();
        _data.ResetWrittenCount();
        _rows.Clear();
        AddChild(height: 0, _first, page);
    }

    private void AddChild(int height, byte[] key, ulong page)
    {
        if (height == _levels.Count)
        {
            _levels.Add(new Level());
        }

        var level = _levels[height];
        if (BoltPages.OverheadOf(level.Children.Count + 1) + level.KeyBytes + key.Length > BoltPages.Length)
        {
            // Keep one child back, so that the next page has two. bbolt crashes when it rebalances a branch with a
            // single child.
            EndBranch(height, level.Children.Count - 1);
        }

        level.Children.Add((key, page));
        level.KeyBytes += key.Length;
    }

    /// <summary>
    /// Writes a branch page for the first <paramref name="count"/> pages of a level, and adds it to the level above.
    /// </summary>
    private void EndBranch(int height, int count)
    {
        var level = _levels[height];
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
        AddChild(height + 1, children[0].Key, page);
    }

    /// <summary>The pages of one level that have no parent yet, each with its first key.</summary>
    private sealed class Level
    {
        public List<(byte[] Key, ulong Page)> Children { get; } = [];

        public int KeyBytes { get; set; }
    }
}
