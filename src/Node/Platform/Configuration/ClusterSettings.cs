using System.IO.Hashing;
using System.Text;

namespace RaftCluster.Node.Platform.Configuration;

internal sealed record Setting(
    string Name,
    [Described("The value in effect, in canonical form.")] string Value,
    [Described("Whether a difference between nodes changes what the cluster does. Otherwise it is harmless.")]
        bool MustMatch
);

/// <summary>
/// The options that <c>raftctl doctor</c> and an alert compare between nodes. An option must match unless it is listed
/// here, so a new one can't be forgotten.
/// </summary>
internal static class ClusterSettings
{
    /// <summary>
    /// How the hash spells <c>--profile production</c>. These are the lines by which nodes of 0.8.0 hash it, so that an
    /// upgrade does not change the hash.
    /// </summary>
    private const string ProductionLines =
        "max-write-work=5000 protect-columns=on strict-addresses=on strict-homes=on strict-removal=on "
        + "strict-revocation=on strict-takeover=on unique-ids=on";

    /// <summary>Options of one machine or one start, and the profile. A name that ends in a dash is a prefix.</summary>
    private static readonly string[] _local = (
        "node data http peer listen members join join- first-start promote replica cluster cluster-id site tls- "
        + "insecure priority zone weight accept-history-time rebuild restart-after-damage disk-reserve max-connections "
        + "http-hosts backup- s3- archive-every exit-with-parent log- audit- otlp- trace-sample shutdown-delay "
        + "profile"
    ).Split(' ');

    /// <summary>Options that affect only a node's own pace, or its own clients.</summary>
    private static readonly string[] _harmless = (
        "snapshot- keep-log scrub-interval sweep-rate compare- move-rate feed- wait etcd-wait "
        + "etcd-version etcd-metrics allow-origin"
    ).Split(' ');

    private static IEnumerable<OptionAttribute> Compared =>
        OptionList
            .Declared.Select(static entry => entry.Option)
            .Where(static option => option is not FileOptionAttribute && !IsIn(_local, option));

    public static Setting[] Of(NodeOptions options) =>
        [
            .. Compared.Select(option => new Setting(
                option.Name,
                ValueOf(option, options) ?? "off",
                !IsIn(_harmless, option)
            )),
        ];

    /// <summary>Hashes those that must match. Defaults are left out, so that a release can add an option.</summary>
    public static uint HashOf(NodeOptions options)
    {
        var lines =
            from option in Compared
            let value = ValueOf(option, options)
            where !IsIn(_harmless, option) && value != OptionList.FormatDefault(option)
            select $"{option.Name}={value}";
        lines = lines.Concat(options.IsProduction ? ProductionLines.Split(' ') : []);
        return XxHash32.HashToUInt32(Encoding.UTF8.GetBytes(string.Join('\n', lines.Order(StringComparer.Ordinal))));
    }

    private static bool IsIn(string[] names, OptionAttribute option) => Array.Exists(names, option.Matches);

    private static string? ValueOf(OptionAttribute option, NodeOptions options)
    {
        if (option is SwitchOptionAttribute)
        {
            var property = Array.Find(OptionList.Declared, entry => entry.Option == option).Property;
            return property.GetValue(options) is true ? "on" : null;
        }

        // A list is compared as it was written, apart from its order.
        var items = options
            .SpecifiedValues.Where(given => given.Name == option.Name)
            .SelectMany(static given => given.Value.Split(',', StringSplitOptions.TrimEntries));
        var value = OptionList.Format(option, options) ?? string.Join(',', items.Order(StringComparer.Ordinal));
        return value.Length == 0 ? null : OptionRedaction.Redact(option.Name, value);
    }
}
