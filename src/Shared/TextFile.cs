using System.Buffers;
using System.Text;

namespace RaftCluster.Shared;

/// <summary>
/// Reads text files as editors save them: in UTF-8, or in UTF-16 or UTF-32 with a byte-order mark. This source is
/// compiled into the node, the client and raftctl.
/// </summary>
internal static class TextFile
{
    /// <summary>
    /// Far more than options, tokens or certificates need. The limit keeps a backup or a device that is named by
    /// mistake from filling the memory.
    /// </summary>
    private const int MaxBytes = 16 << 20;

    /// <summary>What is wrong with a file that has a zero among its first two bytes.</summary>
    public const string Unmarked = "is UTF-16 without a byte-order mark, or is not text";

    // It must have a preamble. Otherwise a reader that finds the mark switches to a decoder that hides invalid bytes.
    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: true,
        throwOnInvalidBytes: true
    );

    /// <summary>Turns bytes into text. A byte-order mark selects UTF-8, UTF-16 or UTF-32.</summary>
    /// <param name="bytes">The bytes, which the reader closes.</param>
    /// <param name="unmarked">
    /// The encoding without a mark; null for UTF-8 that throws <see cref="DecoderFallbackException"/> if it is invalid.
    /// </param>
    /// <param name="bufferSize">How many bytes are read at once.</param>
    public static StreamReader Open(Stream bytes, Encoding? unmarked = null, int bufferSize = 1024) =>
        new(bytes, unmarked ?? _strict, detectEncodingFromByteOrderMarks: true, bufferSize);

    /// <summary>Describes invalid bytes, as in <c>line 3 is not UTF-8 (byte 0xFC)</c>.</summary>
    /// <param name="invalid">What a reader threw.</param>
    /// <param name="bytes">Its input. The exception has no line, so this is read again, unless it is a pipe.</param>
    /// <param name="encoding">Its encoding.</param>
    public static string Describe(DecoderFallbackException invalid, Stream bytes, Encoding encoding)
    {
        var what = $"is not {encoding.WebName.ToUpperInvariant()} (byte 0x{invalid.BytesUnknown?.FirstOrDefault():X2})";
        if (!bytes.CanSeek)
        {
            return $"the input {what}";
        }

        bytes.Position = 0;
        var marking = (Encoding)encoding.Clone();
        marking.DecoderFallback = new DecoderReplacementFallback("\uFFFF");
        using var text = new StreamReader(bytes, marking, leaveOpen: true);
        var line = 1L;
        while (text.Read() is not (-1 or 0xFFFF) and var character)
        {
            line += character == '\n' ? 1 : 0;
        }

        return $"line {line} {what}";
    }

    /// <summary>Reads the raw bytes of a file.</summary>
    /// <exception cref="IOException">It can't be read, is a folder, or is too long.</exception>
    /// <exception cref="UnauthorizedAccessException">It may not be read.</exception>
    public static byte[] ReadBytes(string path) => ReadBytes(path, out _);

    /// <summary>Reads the raw bytes of a file, and tells whether it is a pipe, which can be read only once.</summary>
    /// <inheritdoc cref="ReadBytes(string)"/>
    public static byte[] ReadBytes(string path, out bool isPipe)
    {
        try
        {
            using var file = File.OpenRead(path);
            isPipe = !file.CanSeek;
            var content = new ArrayBufferWriter<byte>();
            while (file.Read(content.GetSpan(4096)) is var count and > 0)
            {
                content.Advance(count);
                if (content.WrittenCount > MaxBytes)
                {
                    throw new IOException(
                        $"{path} has more than {MaxBytes >> 20} MiB, but a short text file is expected"
                    );
                }
            }

            return content.WrittenSpan.ToArray();
        }
        catch (UnauthorizedAccessException) when (Directory.Exists(path))
        {
            // .NET says "access is denied", and people look for permissions.
            throw new IOException($"{path} is a directory, but a file is expected");
        }
    }

    /// <summary>Reads a file of tokens or keys as text.</summary>
    /// <inheritdoc cref="ReadBytes(string)"/>
    public static string Read(string path) => Decode(ReadBytes(path), path);

    /// <summary>
    /// Decodes a file of tokens or keys. These are ASCII, so invalid bytes can only be in a comment or in a line that
    /// is rejected anyway. They become U+FFFD, so that a comment never keeps a changed token from taking effect.
    /// </summary>
    /// <exception cref="IOException">It is UTF-16 without a byte-order mark.</exception>
    public static string Decode(byte[] content, string name) => Decode(content, name, Encoding.UTF8);

    /// <summary>Decodes a file in which every character counts, such as one of JSON.</summary>
    /// <exception cref="IOException">It has another encoding.</exception>
    public static string DecodeExactly(byte[] content, string name) => Decode(content, name, _strict);

    private static string Decode(byte[] content, string name, Encoding unmarked)
    {
        if (content is [not 0, 0, ..] or [0, not 0, ..])
        {
            throw new IOException($"{name} {Unmarked}: save it as UTF-8");
        }

        using var text = Open(new MemoryStream(content), unmarked);
        try
        {
            return text.ReadToEnd();
        }
        catch (DecoderFallbackException invalid)
        {
            throw new IOException(
                $"in {name}, {Describe(invalid, text.BaseStream, unmarked)}: save it as UTF-8",
                invalid
            );
        }
    }
}
