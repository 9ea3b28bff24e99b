using System.Buffers.Binary;

namespace RaftCluster.StateMachine;

/// <summary>
/// Sorts many keys by their bytes. It sorts numbers made of each key's first seven bytes, and then each group of equal
/// numbers by the next seven. That is several times as fast as comparing the keys. Not thread-safe.
/// </summary>
public sealed class KeySort
{
    private const int BytesPerWord = sizeof(ulong) - 1;

    private readonly Stack<(Range Group, int Depth)> _unsorted = [];
    private ulong[] _words = [];

    /// <param name="items">Numbers that stand for keys. Those of equal keys end up in ascending order.</param>
    public void Sort(Span<int> items, Func<int, ReadOnlySpan<byte>> keyOf)
    {
        _words = _words.Length < items.Length ? new ulong[items.Length] : _words;
        if (!items.IsEmpty)
        {
            _unsorted.Push((.., 0));
        }

        while (_unsorted.TryPop(out var next))
        {
            var (first, count) = next.Group.GetOffsetAndLength(items.Length);
            var group = items.Slice(first, count);
            var words = _words.AsSpan(0, count);
            for (var at = 0; at < count; at++)
            {
                words[at] = WordOf(keyOf(group[at])[next.Depth..]);
            }

            if (words.ContainsAnyExcept(words[0]))
            {
                words.Sort(group);
            }

            for (int start = 0, end = 1; start < count; start = end++)
            {
                while (end < count && words[end] == words[start])
                {
                    end++;
                }

                if (end - start > 1 && (byte)words[start] > BytesPerWord)
                {
                    _unsorted.Push(((first + start)..(first + end), next.Depth + BytesPerWord));
                }
                else if (end - start > 1)
                {
                    group[start..end].Sort();
                }
            }
        }
    }

    /// <summary>Seven bytes, padded with zeros, and then how many there are: eight if the key goes on.</summary>
    private static ulong WordOf(ReadOnlySpan<byte> rest)
    {
        if (rest.Length > BytesPerWord)
        {
            return (BinaryPrimitives.ReadUInt64BigEndian(rest) & ~0xFFUL) | sizeof(ulong);
        }

        var word = (ulong)rest.Length;
        for (var at = 0; at < rest.Length; at++)
        {
            word |= (ulong)rest[at] << (8 * (BytesPerWord - at));
        }

        return word;
    }
}
