using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal static class LimitOptions
{
    private const string None = "none";

    private static readonly string[] _limits =
    [
        LimitNames.Requests,
        LimitNames.WriteBytes,
        LimitNames.ReadBytes,
        LimitNames.Open,
    ];

    private static readonly string[] _capabilities = ["monitor", "leases", "subscriptions"];

    /// <summary>Creates <c>--limit</c>. A null value stands for <c>none</c>.</summary>
    internal static Option<Dictionary<string, long?>?> Limit() =>
        new("--limit")
        {
            Description =
                "A per-node limit: requests, writeBytes or readBytes per second, or open (concurrent "
                + "requests). Examples: requests=200, readBytes=4MiB, open=none. May be repeated.",
            HelpName = "name=value",
            Arity = ArgumentArity.OneOrMore,
            CustomParser = ParseLimits,
        };

    internal static Option<string[]?> Without() =>
        new("--without")
        {
            Description =
                "The capabilities that the token is denied, comma separated: monitor, leases or subscriptions. "
                + "'none' denies nothing.",
            HelpName = "list",
            Arity = ArgumentArity.OneOrMore,
            CustomParser = ParseWithout,
        };

    /// <summary>Describes a token's limits and what it is without, for a list.</summary>
    internal static IEnumerable<string> Describe(TokenInfo token)
    {
        if (token.Limits is { Count: > 0 } limits)
        {
            var pairs = limits.Select(static limit =>
                string.Create(CultureInfo.InvariantCulture, $"{limit.Key}={limit.Value}")
            );
            yield return $"limits: {string.Join(' ', pairs)}";
        }

        if (token.Without is { Count: > 0 } without)
        {
            yield return $"without: {string.Join(',', without)}";
        }
    }

    private static IEnumerable<string> Words(ArgumentResult result) =>
        result.Tokens.SelectMany(static token => token.Value.Split(',', StringSplitOptions.TrimEntries));

    private static Dictionary<string, long?> ParseLimits(ArgumentResult result)
    {
        var limits = new Dictionary<string, long?>();
        foreach (var word in Words(result))
        {
            if (word.Split('=', 2) is not [var name, var text] || !_limits.Contains(name))
            {
                result.AddError($"--limit takes NAME=VALUE, not '{word}'. The names are {string.Join(", ", _limits)}.");
            }
            else if (text == None)
            {
                limits[name] = null;
            }
            else if (ParseValue(name, text) is > 0 and <= int.MaxValue and var value)
            {
                limits[name] = value;
            }
            else
            {
                result.AddError($"--limit {name} takes a number from 1 to {int.MaxValue}, or none, not '{text}'.");
            }
        }

        return limits;
    }

    /// <summary>Parses a number, or a size such as <c>4MiB</c> for a limit of bytes; null if it is neither.</summary>
    private static long? ParseValue(string name, string text)
    {
        if (long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var value))
        {
            return value;
        }

        return name is LimitNames.WriteBytes or LimitNames.ReadBytes && Measures.TryReadSize(text, out value)
            ? value
            : null;
    }

    private static string[] ParseWithout(ArgumentResult result)
    {
        string[] words = [.. Words(result).Distinct()];
        if (words is [None])
        {
            return [];
        }

        if (words.Except(_capabilities).FirstOrDefault() is { } unknown)
        {
            result.AddError($"--without takes {string.Join(", ", _capabilities)}, or none alone, not '{unknown}'.");
        }

        return words;
    }
}
