using System.IO.Hashing;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// Describes bytes (the target) by what they have in common with others (the source), in linear time. Each step appends
/// its literal bytes, and then a range of the source. All numbers are little-endian.
/// <code>
/// steps = (literal length:u32, literal, offset:u32, length:u32) × any number
/// </code>
/// </summary>
internal static class ByteDelta
{
    /// <summary>The source is indexed in blocks of this length. Shorter common ranges are not found.</summary>
    private const int BlockLength = 64;

    /// <summary>Writes the steps that build the target from the source.</summary>
    /// <returns>False, after writing only a part, if they would be longer than <paramref name="maxLength"/>.</returns>
    public static bool TryWrite(ByteWriter writer, ReadOnlySpan<byte> source, ReadOnlySpan<byte> target, int maxLength)
    {
        var offsets = new Dictionary<ulong, int>(source.Length / BlockLength);
        for (var offset = 0; offset + BlockLength <= source.Length; offset += BlockLength)
        {
            offsets.TryAdd(XxHash3.HashToUInt64(source.Slice(offset, BlockLength)), offset);
        }

        // The steps so far cover the target up to "done". The search for the next common block has got to "at".
        var done = 0;
        var at = 0;
        var room = maxLength;
        while (at + BlockLength <= target.Length && at - done <= room)
        {
            var block = target.Slice(at, BlockLength);
            if (!offsets.TryGetValue(XxHash3.HashToUInt64(block), out var from) || !source[from..].StartsWith(block))
            {
                at++;
                continue;
            }

            // The common range may start before the block, and usually ends far behind it.
            while (at > done && from > 0 && target[at - 1] == source[from - 1])
            {
                at--;
                from--;
            }

            var length = target[at..].CommonPrefixLength(source[from..]);
            room -= WriteStep(writer, target[done..at], from, length);
            at += length;
            done = at;
        }

        return target.Length - done <= room && WriteStep(writer, target[done..], offset: 0, length: 0) <= room;
    }

    /// <summary>Builds the target, whose length is known.</summary>
    /// <exception cref="InvariantException">The steps are malformed.</exception>
    public static byte[] Apply(ReadOnlySpan<byte> source, ReadOnlySpan<byte> steps, int targetLength)
    {
        var target = new byte[targetLength];
        var rest = target.AsSpan();
        var reader = new SpanReader(steps, "steps of a delta");
        while (!reader.AtEnd)
        {
            var literal = reader.Slice(reader.U32("literal length"), "literal");
            long offset = reader.U32("offset");
            long length = reader.U32("length");
            reader.Require(offset + length <= source.Length, "a range is outside the source");
            reader.Require(literal.Length + length <= rest.Length, "the target is too long");
            literal.CopyTo(rest);
            source.Slice((int)offset, (int)length).CopyTo(rest[literal.Length..]);
            rest = rest[(literal.Length + (int)length)..];
        }

        reader.Require(rest.IsEmpty, "the target is too short");
        return target;
    }

    // Returns the length of the step.
    private static int WriteStep(ByteWriter writer, ReadOnlySpan<byte> literal, int offset, int length)
    {
        writer.LongBytes(literal);
        writer.U32((uint)offset);
        writer.U32((uint)length);
        return literal.Length + (3 * sizeof(uint));
    }
}
