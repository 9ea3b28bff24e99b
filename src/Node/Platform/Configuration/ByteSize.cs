using System.Globalization;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>Parses and formats sizes such as <c>4096</c>, <c>64KiB</c>, <c>1.5 GiB</c> and <c>64mb</c>.</summary>
public static class ByteSize
{
    public const string Syntax = Measures.SizeForm;

    /// <summary>Formats a size for display, rounded: <c>512 B</c>, <c>1.5 MiB</c>.</summary>
    public static string Format(long bytes)
    {
        string[] units = ["B", "KiB", "MiB", "GiB", "TiB"];
        var size = (double)bytes;
        var unit = 0;
        for (; size >= 1024 && unit < units.Length - 1; unit++)
        {
            size /= 1024;
        }

        return string.Create(CultureInfo.InvariantCulture, $"{size:0.#} {units[unit]}");
    }

    public static bool TryParse(ReadOnlySpan<char> text, out long bytes) => Measures.TryReadSize(text, out bytes);
}
