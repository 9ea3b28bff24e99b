using System.Collections.Immutable;
using System.CommandLine;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

/// <summary>The cluster that a command talks to.</summary>
/// <param name="Nodes">Its endpoints.</param>
/// <param name="Saved">The context that applies; null for none.</param>
internal sealed record Target(ImmutableArray<Uri> Nodes, SavedContext? Saved)
{
    internal const string ContextVariable = "RAFT_CONTEXT";

    /// <summary>The default endpoints of <c>raftctl up</c>.</summary>
    private const string DefaultEndpoints = "http://127.0.0.1:8001,http://127.0.0.1:8002,http://127.0.0.1:8003";

    /// <summary>Chooses the cluster. If an endpoint is invalid, prints the error and returns null.</summary>
    /// <exception cref="IOException">The file of contexts is needed, and can't be read.</exception>
    /// <exception cref="ArgumentException">The named context does not exist, or contradicts the endpoints.</exception>
    internal static Target? Of(ParseResult parsed, Terminal terminal, GlobalOptions globals)
    {
        var typed = parsed.GetValue(globals.Endpoints);
        var specified = typed ?? terminal.Variable("RAFT_ENDPOINTS");
        var saved =
            NameOf(parsed, terminal, globals) is { } name ? ContextFile.Read(terminal).Named(name)
            : specified is null ? ContextFile.Current(terminal)
            : null;
        if (saved is null)
        {
            return ParseEndpoints(specified ?? DefaultEndpoints, terminal) is { } plain
                ? new(plain, Saved: null)
                : null;
        }

        if (ParseEndpoints(string.Join(',', saved.Endpoints), terminal) is not { } own)
        {
            terminal.Error.WriteLine($"Correct the context with 'raftctl context add {saved.Name}'.");
            return null;
        }

        if ((specified is null ? own : ParseEndpoints(specified, terminal)) is not { } nodes)
        {
            return null;
        }

        if (nodes.All(node => own.Contains(node)))
        {
            return new(nodes, saved);
        }

        // The command names two clusters. Only typed endpoints may win, and only over a variable, which is easily
        // forgotten or inherited.
        var isContextTyped = parsed.GetValue(globals.Context) is not null;
        if (typed is null || isContextTyped)
        {
            throw new ArgumentException(
                $"{(typed is null ? "RAFT_ENDPOINTS" : "--endpoints")} names nodes that are not in the context "
                    + $"{saved.Name}, which {(isContextTyped ? "--context" : ContextVariable)} names. Remove one of "
                    + "the two."
            );
        }

        if (!parsed.GetValue(globals.Json))
        {
            terminal.Error.WriteLine(
                $"raftctl: the context {saved.Name} is not used, because --endpoints names other nodes."
            );
        }

        return new(nodes, Saved: null);
    }

    /// <summary>The context that the command line or the environment names; null if neither does.</summary>
    internal static string? NameOf(ParseResult parsed, Terminal terminal, GlobalOptions globals) =>
        parsed.GetValue(globals.Context) ?? terminal.Variable(ContextVariable)?.Trim();

    /// <summary>Parses a list with commas. If an endpoint is invalid, prints the error and returns null.</summary>
    internal static ImmutableArray<Uri>? ParseEndpoints(string text, Terminal terminal)
    {
        var endpoints = ImmutableArray.CreateBuilder<Uri>();
        foreach (var name in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            var url = name.Contains("://", StringComparison.Ordinal) ? name : $"http://{name}";
            if (
                !UrlText.TryParse(url, out var endpoint)
                || endpoint.Scheme is not ("http" or "https")
                || endpoint.Query.Length > 0
            )
            {
                terminal.Error.WriteLine($"raftctl: '{name}' is not an endpoint; write http://host:port.");
                return null;
            }

            if (EndpointPath.Validate(endpoint) is { } error)
            {
                terminal.Error.WriteLine($"raftctl: {error}");
                return null;
            }

            endpoints.Add(endpoint);
        }

        if (endpoints.Count == 0)
        {
            terminal.Error.WriteLine("raftctl: --endpoints must list at least one node, such as http://host:port.");
            return null;
        }

        return endpoints.ToImmutable();
    }
}
