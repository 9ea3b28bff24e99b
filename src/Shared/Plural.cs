using System.Globalization;

namespace RaftCluster.Shared;

internal static class Plural
{
    /// <summary>Formats a count with its noun: "1 row", but "2 rows". An unknown count is a dash.</summary>
    public static string Of(long? count, string noun, string? plural = null) =>
        $"{count?.ToString(CultureInfo.InvariantCulture) ?? "-"} {(count == 1 ? noun : plural ?? noun + "s")}";

    /// <summary>Begins a sentence: "1 partition of carts has", but "2 partitions of carts have".</summary>
    public static string Partitions(long? count, string table, string singular, string plural) =>
        $"{Of(count, "partition")} of {table} {(count == 1 ? singular : plural)}";
}
