using System.Text;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>
/// Decodes text as <see cref="TextFile"/> does, but as a stream, for input that may not fit in memory.
/// </summary>
internal static class InputText
{
    /// <summary>Returns a stream of the text in UTF-8.</summary>
    /// <param name="file">The file's bytes.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="InvalidDataException">The input is not text.</exception>
    internal static async Task<Stream> Utf8Async(Stream file, CancellationToken cancellation)
    {
        var first = new byte[4];
        var count = await file.ReadAtLeastAsync(first, first.Length, throwOnEndOfStream: false, cancellation);
        // These two bytes start every gzip file.
        if (first is [0x1F, 0x8B, ..])
        {
            throw new InvalidDataException(
                "the file is compressed: unpack it first, as 'gunzip -c FILE | raftctl …' does"
            );
        }

        // The encoding is null for UTF-8. The bytes that were read are put back, without the byte-order mark.
        var (encoding, markLength) = TextFile.EncodingOf(first.AsSpan(0, count));
        var rest = new PrefixedStream(first.AsMemory(markLength, Math.Max(0, count - markLength)), file);
        return encoding is null ? rest : Encoding.CreateTranscodingStream(rest, encoding, Encoding.UTF8);
    }
}
