using System.Globalization;
using System.Text.Json;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>
/// Reads integers from JSON, including those with a zero fraction (<c>1000.0</c>), as programs that have only floats
/// write them.
/// </summary>
internal static class WholeNumber
{
    /// <summary>The number; null for anything else, and for one beyond a <see cref="long"/>.</summary>
    public static long? Of(JsonElement json)
    {
        if (json.ValueKind != JsonValueKind.Number)
        {
            return null;
        }

        if (json.TryGetInt64(out var number))
        {
            return number;
        }

        return
            json.GetRawText().Split('.') is [var whole, var fraction]
            && !fraction.AsSpan().ContainsAnyExcept('0')
            && long.TryParse(whole, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out number)
            ? number
            : null;
    }

    /// <summary>The number; null for anything else, and for one beyond an <see cref="int"/>.</summary>
    public static int? IntOf(JsonElement json) =>
        Of(json) is >= int.MinValue and <= int.MaxValue and var number ? (int)number : null;
}
