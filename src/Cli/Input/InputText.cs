using System.Buffers;
using System.Text;
using System.Text.Unicode;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Decodes text as <see cref="TextFile"/> does, but as a stream, for input that may not fit in memory.
/// </summary>
internal static class InputText
{
    /// <summary>Returns a stream of the text in UTF-8.</summary>
    /// <param name="file">The file's bytes.</param>
    /// <param name="stated">The encoding of a file without a byte-order mark; null to detect it.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="InvalidDataException">The input is not text.</exception>
    internal static async Task<Stream> Utf8Async(Stream file, Encoding? stated, CancellationToken cancellation)
    {
        var first = new byte[stated is null ? 4 : 256 << 10];
        var count = await file.ReadAtLeastAsync(first, first.Length, throwOnEndOfStream: false, cancellation);
        // These two bytes start every gzip file.
        if (first is [0x1F, 0x8B, ..])
        {
            throw new InvalidDataException(
                "the file is compressed: unpack it first, for example with 'gunzip -c FILE | raftctl …'"
            );
        }

        // The encoding is null for UTF-8. The bytes that were read are put back, without the byte-order mark.
        var (encoding, markLength) = TextFile.EncodingOf(first.AsSpan(0, count));
        encoding = markLength > 0 ? encoding : stated ?? encoding;

        // Any bytes are valid in an encoding of single bytes, but its text is hardly ever valid UTF-8 too.
        if (
            encoding is { IsSingleByte: true }
            && Utf8.ToUtf16(
                first.AsSpan(0, count),
                new char[count],
                out var bytes,
                out var characters,
                replaceInvalidSequences: false,
                isFinalBlock: count < first.Length
            )
                is not OperationStatus.InvalidData
            && characters < bytes
        )
        {
            throw new InvalidDataException($"the file is UTF-8, and not {encoding.WebName}: leave out --encoding");
        }

        var rest = new PrefixedStream(first.AsMemory(markLength, Math.Max(0, count - markLength)), file);
        return encoding is null ? rest : Encoding.CreateTranscodingStream(rest, encoding, Encoding.UTF8);
    }
}
