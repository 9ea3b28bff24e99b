using System.Globalization;
using System.Reflection;

namespace RaftCluster.Node.Platform.Configuration;

/// <summary>Lists the options that <see cref="NodeOptions"/> declares, and formats their values.</summary>
internal static class OptionList
{
    public static readonly OptionAttribute Config = new CustomOptionAttribute(
        "config",
        "FILE",
        "a JSON file with any of these options"
    );

    /// <summary>Each option but <see cref="Config"/>, with the property that stores it.</summary>
    public static readonly (OptionAttribute Option, PropertyInfo Property)[] Declared =
    [
        .. typeof(NodeOptions)
            .GetProperties()
            .SelectMany(property =>
                property
                    .GetCustomAttributes<OptionAttribute>(inherit: false)
                    .Select(option => (Option: option, Property: property))
            )
            .OrderBy(entry => entry.Option.Position.File, StringComparer.Ordinal)
            .ThenBy(entry => entry.Option.Position.Line),
    ];

    public static readonly OptionAttribute[] All = [.. Declared.Select(entry => entry.Option), Config];

    /// <summary>Variables that have the prefix <c>RAFT_</c> but belong to another program of the project.</summary>
    public static readonly string[] ForeignVariables =
    [
        "RAFT_ENDPOINTS",
        "RAFT_TOKEN",
        "RAFT_TOKEN_FILE",
        "RAFT_CA",
        "RAFT_CERT",
        "RAFT_CERT_KEY",
        "RAFT_CONTEXT",
        "RAFT_SESSION_FILE",
        "RAFT_READ_FROM",
        "RAFT_LOCK",
        "RAFT_FENCE",
    ];

    /// <summary>An option's help text, with its default.</summary>
    public static string Describe(OptionAttribute option) =>
        (option.Default ?? FormatDefault(option)) is { } text ? $"{option.Help} (default {text})" : option.Help;

    /// <summary>Formats the initial value of an option's property; null if the help shows no default for it.</summary>
    public static string? FormatDefault(OptionAttribute option)
    {
        // Only the initial values are read, so the required members get placeholders.
        var defaults = new NodeOptions
        {
            Node = "",
            Data = "",
            Http = null!,
            Peer = null!,
            Members = [],
            ClusterId = 0,
        };
        return Format(option, defaults);
    }

    /// <summary>Formats an option's value; null for none, and for switches, files and most custom options.</summary>
    public static string? Format(OptionAttribute option, NodeOptions options)
    {
        var value = Array.Find(Declared, entry => entry.Option == option).Property?.GetValue(options);
        return (option, value) switch
        {
            // For some options null means no limit, and they have a word for that. The others have no default.
            (_, null) => option.Unlimited,
            (ChoiceOptionAttribute choice, _) => choice.WordOf($"{value}"),
            (SizeOptionAttribute, _) => FormatSize(Convert.ToInt64(value, CultureInfo.InvariantCulture)),
            (_, TimeSpan { TotalDays: > 1 } time) when double.IsInteger(time.TotalDays) => $"{time.Days}d",
            (_, TimeSpan time) => Duration.Format(time),
            (NumberOptionAttribute or NameOptionAttribute, _) or (_, Version) => $"{value}",
            _ => null,
        };
    }

    /// <summary>Formats a size without rounding, so that it can be passed as the option's value.</summary>
    private static string FormatSize(long bytes) =>
        bytes switch
        {
            > 0 when bytes % (1 << 20) == 0 => $"{bytes >> 20}MiB",
            > 0 when bytes % (1 << 10) == 0 => $"{bytes >> 10}KiB",
            _ => $"{bytes}",
        };
}
