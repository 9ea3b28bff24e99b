using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Core.Identity;

/// <summary>
/// Generates and formats the 64-bit ids of sites (clusters that share tables). Such an id is called an origin when it
/// names the writer of a shared row. The upper 32 bits are a hash of the site's name, and the lower ones are random. So
/// site A gets a different origin after a restore, and all its origins can still be traced to the name A.
/// </summary>
internal static class SiteIds
{
    /// <summary>
    /// The bit of a base origin that says that the table had rows when its sharing started. <c>New</c> draws only the
    /// 31 bits below it, so it never sets this one.
    /// </summary>
    private const ulong WithRows = 1UL << 31;

    /// <summary>
    /// Generates a base origin: the id that a site draws each time that it starts to share a table. It also counts as
    /// the writer of the rows that the table already has. One of its bits tells all sites whether there were any.
    /// </summary>
    public static ulong NewBase(string site, bool hasRows) => New(site) | (hasRows ? WithRows : 0);

    /// <summary>
    /// Whether the sharing with this base origin started with rows. A stored origin may predate that mark.
    /// </summary>
    public static bool StartedWithRows(ulong baseOrigin) => (baseOrigin & WithRows) != 0;

    /// <summary>Generates a new origin for a site.</summary>
    public static ulong New(string site) => (SiteNames.HashOf(site) << 32) | (uint)RandomNumbers.Next(1, int.MaxValue);

    /// <summary>Formats an id as 16 hexadecimal digits.</summary>
    public static string Text(ulong id) => id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Reads 16 hexadecimal digits; null for any other text.</summary>
    public static ulong? Read(string? text) =>
        text is { Length: 16 }
        && ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
            ? id
            : null;

    internal sealed class Converter : JsonConverter<ulong>
    {
        public override ulong Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
            SiteIds.Read(reader.GetString()) ?? throw new JsonException("an id must be 16 hexadecimal digits");

        public override void Write(Utf8JsonWriter writer, ulong value, JsonSerializerOptions options) =>
            writer.WriteStringValue(Text(value));
    }

    /// <summary>A site's position (its claim) as its requests carry it.</summary>
    public static string TextOfClaim(TimelinePosition position) =>
        string.Create(CultureInfo.InvariantCulture, $"{Text(position.Timeline)}.{position.Revision}");

    /// <summary>Parses the result of <see cref="TextOfClaim"/>; null for any other text.</summary>
    public static TimelinePosition? ReadClaim(string? text) =>
        text?.Split('.') is [var id, var number]
        && Read(id) is { } timeline
        && long.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
        && revision is > 0 and < long.MaxValue
            ? new TimelinePosition(timeline, revision)
            : null;
}
