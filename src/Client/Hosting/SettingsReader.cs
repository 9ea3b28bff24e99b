using System.Data.Common;
using System.Globalization;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Options;

namespace RaftCluster.Client;

/// <summary>
/// Reads settings from a configuration section and a connection string. Unlike .NET's binder, it rejects unknown names.
/// </summary>
internal static class SettingsReader
{
    private const string Section = "RaftCluster";
    private const string ConnectionName = "ConnectionName";

    private static readonly Dictionary<string, Action<RaftClusterSettings, string>> _setters = new(
        StringComparer.OrdinalIgnoreCase
    )
    {
        ["Endpoints"] = SetEndpoints,
        ["Token"] = (settings, text) => settings.Token = text,
        ["TokenFile"] = (settings, text) => settings.TokenFile = text,
        ["AuthoritiesFile"] = (settings, text) => settings.AuthoritiesFile = text,
        ["CertificateFile"] = (settings, text) => settings.CertificateFile = text,
        ["KeyFile"] = (settings, text) => settings.KeyFile = text,
        ["Timeout"] = (settings, text) => settings.Timeout = ParseTime(text),
        ["Patience"] = (settings, text) => settings.Patience = ParseTime(text),
        ["ConnectTimeout"] = (settings, text) => settings.ConnectTimeout = ParseTime(text),
        ["SilenceTimeout"] = (settings, text) => settings.SilenceTimeout = ParseTime(text),
        ["Consistency"] = (settings, text) => settings.Consistency = ParseConsistency(text),
        ["FollowLeader"] = (settings, text) => settings.FollowLeader = ParseBoolean(text),
        ["HedgeWrites"] = (settings, text) => settings.HedgeWrites = ParseBoolean(text),
        ["ReadFrom"] = (settings, text) => settings.ReadFrom = ParseReadFrom(text),
        ["Idempotent"] = (settings, text) => settings.Idempotent = ParseBoolean(text),
        ["GatherWrites"] = (settings, text) => settings.GatherWrites = ParseBoolean(text),
        ["Http2"] = (settings, text) => settings.Http2 = ParseBoolean(text),
        ["ThrowOnRefusal"] = (settings, text) => settings.ThrowOnRefusal = ParseBoolean(text),
    };

    /// <summary>
    /// Reads the settings of the client with the given name. A named client has only a connection string, and no
    /// section.
    /// </summary>
    internal static void Read(RaftClusterSettings settings, IConfiguration configuration, string name)
    {
        var errors = new List<string>();
        var connection = name == Options.DefaultName ? ReadSection(settings, configuration, errors) : name;

        // The connection string is read last, so it overrides the section.
        ReadConnectionString(settings, configuration, connection, errors);
        if (errors.Count > 0)
        {
            throw new OptionsValidationException(name, typeof(RaftClusterSettings), errors);
        }
    }

    /// <summary>Reads the section <c>RaftCluster</c>, and returns the name of the connection string to use.</summary>
    private static string ReadSection(RaftClusterSettings settings, IConfiguration configuration, List<string> errors)
    {
        var section = configuration.GetSection(Section);
        var connection = section[ConnectionName] is { Length: > 0 } specified ? specified : "raft";
        if (connection != "raft" && configuration.GetConnectionString(connection) is null)
        {
            errors.Add($"{Section}:{ConnectionName}: there is no ConnectionStrings:{connection}.");
        }

        foreach (var setting in section.GetChildren())
        {
            if (setting.Key.Equals(ConnectionName, StringComparison.OrdinalIgnoreCase))
            {
                continue;
            }

            // A setting has a single value, or a list of children, as "Endpoints" in a JSON file. With both, the single
            // value wins, so that an environment variable replaces the list from a file.
            var text = setting.Value is { Length: > 0 } value
                ? value
                : string.Join(',', setting.GetChildren().Select(item => item.Value));
            Set(settings, setting.Path, setting.Key, text, errors);
        }

        return connection;
    }

    private static void ReadConnectionString(
        RaftClusterSettings settings,
        IConfiguration configuration,
        string connection,
        List<string> errors
    )
    {
        var connectionPath = $"ConnectionStrings:{connection}";
        try
        {
            foreach (var (key, text) in Parts(configuration.GetConnectionString(connection) ?? ""))
            {
                // Don't print an unknown name: the text before an equals sign may be part of a token.
                var path = _setters.ContainsKey(key) ? $"{connectionPath}: {key}" : $"A name in {connectionPath}";
                Set(settings, path, key, text, errors);
            }
        }
        catch (ArgumentException)
        {
            errors.Add(
                $"{connectionPath} can't be read: write Endpoints=http://host:port,http://host:port;Token=secret."
            );
        }
    }

    /// <summary>Applies one setting, unless it is blank. <paramref name="path"/> names it in an error.</summary>
    private static void Set(RaftClusterSettings settings, string path, string key, string text, List<string> errors)
    {
        try
        {
            if (!_setters.TryGetValue(key, out var set))
            {
                errors.Add(
                    $"{path} is no setting of the client; the valid settings are {string.Join(", ", _setters.Keys)}."
                );
            }
            else if (!string.IsNullOrWhiteSpace(text))
            {
                set(settings, text.Trim());
            }
        }
        catch (FormatException wrong)
        {
            errors.Add($"{path} is '{text}': {wrong.Message}");
        }
    }

    // Splits "Endpoints=…;Token=…" into its settings. A string without an equals sign is just the endpoints.
    private static IEnumerable<(string Key, string Text)> Parts(string connection)
    {
        if (!connection.Contains('=', StringComparison.Ordinal))
        {
            return [("Endpoints", connection)];
        }

        var parts = new DbConnectionStringBuilder { ConnectionString = connection };
        return parts.Keys.Cast<string>().Select(key => (key, (string)parts[key]));
    }

    private static void SetEndpoints(RaftClusterSettings settings, string text)
    {
        settings.Endpoints.Clear();
        foreach (var endpoint in text.Split([',', ';', ' ', '\t', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries))
        {
            settings.Endpoints.Add(endpoint);
        }
    }

    /// <summary>
    /// Accepts only the form that includes seconds, because .NET reads 30 as days and 00:30 as minutes.
    /// </summary>
    private static TimeSpan ParseTime(string text) =>
        text.Count(':') >= 2 && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var time)
            ? time
            : throw new FormatException("expected hours, minutes and seconds, such as 00:00:30.");

    private static bool ParseBoolean(string text) =>
        bool.TryParse(text, out var isOn) ? isOn : throw new FormatException("expected true or false.");

    private static ReadFrom ParseReadFrom(string text) =>
        text.All(char.IsAsciiLetter) && Enum.TryParse<ReadFrom>(text, ignoreCase: true, out var from)
            ? from
            : throw new FormatException("expected Leader, Nearest or Listed.");

    private static Consistency ParseConsistency(string text) =>
        Enum.TryParse<Consistency>(text, ignoreCase: true, out var level)
            ? level
            : throw new FormatException("expected Linearizable, Session or Local.");
}
