using System.Collections.Immutable;
using System.CommandLine;
using System.CommandLine.Parsing;
using RaftCluster.Client;
using RaftCluster.Shared;

namespace RaftCluster.Cli;

internal sealed class EtcdOptions
{
    /// <summary>The default timeout, which outlasts an election in etcd. That takes some seconds at worst.</summary>
    private static readonly TimeSpan _defaultTimeout = TimeSpan.FromSeconds(30);

    internal Option<string?> From { get; } =
        new("--from-etcd")
        {
            Description = "Copies a running etcd (3.4 or later): the addresses of its nodes, comma separated.",
            HelpName = "urls",
        };

    internal Option<OtherRows?> Others { get; } =
        new("--others")
        {
            Description =
                "With --from-etcd: whether to keep or delete rows in this cluster that etcd does not have. "
                + "Default: exit if there is one.",
            HelpName = "keep|delete",
        };

    internal Option<bool> UntilEqual { get; } =
        new("--until-equal")
        {
            Description =
                "With --from-etcd: exits as soon as the copy has caught up with etcd. Default: keep following "
                + "changes.",
        };

    /// <summary>Validates the command line. Returns the error, or null.</summary>
    /// <param name="result">The command line.</param>
    /// <param name="file">The file, which is the other source.</param>
    /// <param name="ofFiles">Options that are for files.</param>
    internal string? Validate(CommandResult result, Argument<string?> file, ReadOnlySpan<Option> ofFiles)
    {
        var hasFile = result.GetResult(file) is { Tokens.Count: > 0 };
        // Implicit: false means that the option is on the command line. Without --from-etcd, a file is imported.
        if (result.GetResult(From) is not { Implicit: false } from)
        {
            if (!hasFile)
            {
                return "Specify a file to import, '-' for standard input, or --from-etcd to copy a running etcd.";
            }

            if (result.GetResult(Others) is { Implicit: false })
            {
                return "--others requires --from-etcd.";
            }

            if (result.GetResult(UntilEqual) is { Implicit: false })
            {
                return "--until-equal requires --from-etcd.";
            }

            return null;
        }

        foreach (var option in ofFiles)
        {
            if (result.GetResult(option) is { Implicit: false })
            {
                return $"{option.Name} applies only to files, and can't be used with --from-etcd.";
            }
        }

        if (hasFile)
        {
            return "Specify either a file or --from-etcd, not both.";
        }

        if (from is { Tokens: [var urls] } && EndpointsOf(urls.Value) is null)
        {
            return $"--from-etcd: '{urls.Value}' is not a list of addresses; write http://host:port.";
        }

        return null;
    }

    internal async Task<int> RunAsync(
        CommandContext context,
        RaftClusterClient client,
        GlobalOptions globals,
        EtcdPlan plan
    )
    {
        var timeLimit = context.TimeoutOr(_defaultTimeout);
        var clientOptions = context.ClientOptions!;
        var etcd = EndpointsOf(context.Parsed.GetRequiredValue(From)!)!.Value;
        using var source = new EtcdNodes(
            "etcd",
            etcd,
            EtcdLogin.OfEnvironment(context.Terminal),
            timeLimit,
            globals.ConnectTimeout(context.Parsed, etcd.Length),
            context.Terminal
        );
        using var target = new EtcdNodes(
            "the cluster",
            context.Nodes,
            EtcdLogin.Of(clientOptions),
            timeLimit,
            clientOptions.ConnectTimeout,
            context.Terminal
        );
        return await new EtcdImport(context, client, source, target, plan, timeLimit).RunAsync();
    }

    /// <summary>Parses a comma-separated list of addresses; null if it is empty, or one of them is invalid.</summary>
    private static ImmutableArray<Uri>? EndpointsOf(string text)
    {
        var endpoints = ImmutableArray.CreateBuilder<Uri>();
        foreach (var name in text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries))
        {
            // etcdctl takes addresses without a scheme, too.
            if (
                !UrlText.TryParse(name.Contains("://", StringComparison.Ordinal) ? name : $"http://{name}", out var url)
                || url.Scheme is not ("http" or "https")
                || url.PathAndQuery != "/"
            )
            {
                return null;
            }

            endpoints.Add(url);
        }

        return endpoints.Count > 0 ? endpoints.ToImmutable() : null;
    }
}
