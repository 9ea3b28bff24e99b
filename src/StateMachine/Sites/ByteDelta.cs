using System.IO.Hashing;

namespace RaftCluster.StateMachine.Sites;

/// <summary>
/// A binary diff in linear time, with which <see cref="RecordDelta"/> shortens the rows that sites send. It describes
/// new bytes (the target) by what they have in common with old ones (the source). Each step appends its literal bytes,
/// and then a range of the source. All numbers are little-endian.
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
        var sourceOffsetByHash = IndexBlocks(source);

        // The steps so far build the target up to "covered". The bytes from there to "position" have no match in the
        // source, and become the literal of the next step.
        var covered = 0;
        var position = 0;
        var bytesLeft = maxLength;
        while (position + BlockLength <= target.Length && position - covered <= bytesLeft)
        {
            var block = target.Slice(position, BlockLength);
            var isInSource =
                sourceOffsetByHash.TryGetValue(XxHash3.HashToUInt64(block), out var sourceOffset)
                && source[sourceOffset..].StartsWith(block);
            if (!isInSource)
            {
                position++;
                continue;
            }

            // The common range may start before the block, and usually ends far behind it.
            while (position > covered && sourceOffset > 0 && target[position - 1] == source[sourceOffset - 1])
            {
                position--;
                sourceOffset--;
            }

            var length = target[position..].CommonPrefixLength(source[sourceOffset..]);
            bytesLeft -= WriteStep(writer, literal: target[covered..position], sourceOffset, length);
            position += length;
            covered = position;
        }

        // The last step has only a literal: the rest of the target.
        var rest = target[covered..];
        return rest.Length <= bytesLeft && WriteStep(writer, rest, offset: 0, length: 0) <= bytesLeft;
    }

    /// <summary>Builds the target, whose length is known.</summary>
    /// <exception cref="ExpectationException">The steps are malformed.</exception>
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

    // Maps the hash of each block of the source to the offset of the first block with that hash.
    private static Dictionary<ulong, int> IndexBlocks(ReadOnlySpan<byte> source)
    {
        var offsets = new Dictionary<ulong, int>(source.Length / BlockLength);
        for (var offset = 0; offset + BlockLength <= source.Length; offset += BlockLength)
        {
            offsets.TryAdd(XxHash3.HashToUInt64(source.Slice(offset, BlockLength)), offset);
        }

        return offsets;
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
