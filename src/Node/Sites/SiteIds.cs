using System.Globalization;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Sites;

/// <summary>
/// The origins in the stamps of shared rows. The upper half is a hash of the site's name and the lower half is random. So a site never uses an
/// origin twice, and versions from before a restore still show its name.
/// </summary>
internal static class SiteIds
{
    /// <summary>No random half has this bit, in any version.</summary>
    private const ulong WithRows = 1UL << 31;

    /// <summary>The base origin of a new sharing. It tells all sites whether the table had rows then.</summary>
    public static ulong NewBase(string site, bool hasRows) => New(site) | (hasRows ? WithRows : 0);

    /// <summary>Whether the sharing of a base origin began with rows. Versions before 0.4.0 do not say.</summary>
    public static bool BeganWithRows(ulong baseOrigin) => (baseOrigin & WithRows) != 0;

    public static ulong New(string site) =>
        (SiteNames.HashOf(site) << 32) | (uint)RandomNumbers.Next(1, int.MaxValue);

    public static string Text(ulong id) => id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Reads 16 hexadecimal digits; null for any other text.</summary>
    public static ulong? Read(string? text) =>
        text is { Length: 16 } && ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : null;
}
