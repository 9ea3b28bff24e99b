using System.Globalization;
using System.Text;

namespace RaftCluster.Cli;

/// <summary>Formats errors about input that is not valid text.</summary>
internal static class TextErrors
{
    /// <summary>Describes the first byte that is not UTF-8, its line, and how to fix it.</summary>
    /// <param name="bytes">Input that has at least one invalid byte.</param>
    /// <param name="line">The line on which the input begins, from 1.</param>
    internal static string NotUtf8(ReadOnlySpan<byte> bytes, long line = 1)
    {
        var at = 0;
        while (
            at < bytes.Length
            && Rune.DecodeFromUtf8(bytes[at..], out _, out var length) == System.Buffers.OperationStatus.Done
        )
        {
            at += length;
        }

        line += bytes[..at].Count((byte)'\n');
        return string.Create(
            CultureInfo.InvariantCulture,
            $"line {line} is not UTF-8 (byte 0x{bytes[at]:X2}): save the file as UTF-8, or convert it "
                + $"with 'iconv -f windows-1252 -t utf-8', if that is its encoding"
        );
    }
}
