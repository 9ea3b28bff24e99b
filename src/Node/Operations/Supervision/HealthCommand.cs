using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Platform.Security;

namespace RaftCluster.Node.Operations.Supervision;

/// <summary>
/// The command <c>raftcluster-node health</c>. It queries the running node that has the same options, for supervisors
/// that can only run a program, such as a container's health check.
/// </summary>
internal static class HealthCommand
{
    public const string Help = """
        raftcluster-node health: checks the health of the running node that has these options

        Usage: raftcluster-node health [--ready] [the node's options]

        The options are the node's own, from the command line, the environment and the file; --node, --http or --members, and
        --listen tell where it is. Without --ready it checks that the process works (/livez), with it that the node can
        serve (/readyz): don't restart a node that is not ready, because the cause may be the other nodes.
        Exit codes: 0 it is healthy, 1 it is not, or does not respond within 5 s, 2 usage.
        """;

    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(5);

    /// <summary>Runs the command.</summary>
    /// <returns>The exit code. An unhealthy node gives <see cref="ExitCode.Internal"/>, which is 1.</returns>
    public static async Task<int> RunAsync(
        string[] arguments,
        System.Collections.IDictionary environment,
        TextWriter output,
        TextWriter error
    )
    {
        var ready = arguments.Contains("--ready");
        switch (OptionReader.Read([.. arguments.Where(argument => argument != "--ready")], environment))
        {
            case OptionsResult.Valid valid:
                // Read the node's security files, because the probe must connect with its TLS settings.
                var securityError = NodeSecurity.Open(
                    valid.Options.Tls,
                    valid.Options.AdminTokenFile,
                    TimeProvider.System,
                    NullLogger.Instance,
                    out var security
                );
                if (securityError is not null)
                {
                    await error.WriteLineAsync($"raftcluster-node: {securityError.Message}");
                    return securityError.Code;
                }

                using (var probe = new HealthProbe(valid.Options with { Security = security }, _timeLimit))
                {
                    var response = await probe.CheckAsync(
                        ready ? HealthProbe.Ready : HealthProbe.Live,
                        CancellationToken.None
                    );
                    await (response.Passed ? output : error).WriteLineAsync(response.Text);
                    return response.Passed ? ExitCode.Ok : ExitCode.Internal;
                }

            case OptionsResult.Invalid invalid:
                foreach (var fault in invalid.Errors)
                {
                    await error.WriteLineAsync($"raftcluster-node: {fault}");
                }

                return ExitCode.Usage;
            default:
                // The arguments ask for information, such as --help.
                await output.WriteLineAsync(Help);
                return ExitCode.Ok;
        }
    }
}
