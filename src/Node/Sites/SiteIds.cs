using System.Globalization;
using System.Security.Cryptography;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Sites;

/// <summary>
/// The origins in the stamps of shared rows. The upper half is a hash of the site's name and the lower half is random. So a site never uses an
/// origin twice, and versions from before a restore still show its name.
/// </summary>
internal static class SiteIds
{
    public static ulong New(string site) =>
        (SiteNames.HashOf(site) << 32) | (uint)RandomNumberGenerator.GetInt32(1, int.MaxValue);

    public static string Text(ulong id) => id.ToString("x16", CultureInfo.InvariantCulture);

    /// <summary>Reads 16 hexadecimal digits; null for any other text.</summary>
    public static ulong? Read(string? text) =>
        text is { Length: 16 } && ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id) ? id : null;
}
