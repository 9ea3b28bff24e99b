using System.Globalization;

namespace RaftCluster.Cli;

internal static class Bytes
{
    private static readonly string[] _units = ["B", "KiB", "MiB", "GiB", "TiB"];

    /// <summary>A size, rounded: <c>512 B</c>, <c>1.5 MiB</c>.</summary>
    internal static string Format(long bytes)
    {
        var size = (double)bytes;
        var unit = 0;
        for (; size >= 1024 && unit < _units.Length - 1; unit++)
        {
            size /= 1024;
        }

        return string.Create(CultureInfo.InvariantCulture, $"{size:0.#} {_units[unit]}");
    }
}
