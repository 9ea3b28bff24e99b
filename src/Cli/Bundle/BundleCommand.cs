using System.CommandLine;
using System.Formats.Tar;
using System.Globalization;
using System.IO.Compression;
using System.Text;
using System.Text.Json;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl bundle</c>: collects the diagnostics for a bug report in one archive, with secrets redacted.
/// </summary>
internal static class BundleCommand
{
    private static readonly TimeSpan _timeLimit = TimeSpan.FromSeconds(5);

    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var output = new Option<string?>("--output", "-o")
        {
            Description =
                "The output file, a gzipped tar archive. Default: "
                + "raftcluster-bundle-<time>.tar.gz in the current directory. It must not exist.",
            HelpName = "file",
            Validators = { OutputPath.Check },
        };
        var lines = new Option<int>("--lines")
        {
            Description = "The number of recent log lines to collect from each node: 1 to 2000.",
            HelpName = "count",
            DefaultValueFactory = _ => 2000,
        };
        lines.Validators.Add(result =>
        {
            if (
                result.Tokens is [{ Value: var text }]
                && (
                    !int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var count)
                    || count is < 1 or > 2000
                )
            )
            {
                result.AddError("--lines must be an integer from 1 to 2000.");
            }
        });
        var command = new Command(
            "bundle",
            "Collects status, options, versions, "
                + "log lines and the doctor's findings of all nodes in one file, without secrets or data."
        )
        {
            output,
            lines,
        };
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var (nodes, examination) = await DoctorCommand.ExamineAsync(context, client);
                    var bundle = new Dictionary<string, string>(StringComparer.Ordinal);
                    await GatherAsync(
                        bundle,
                        client,
                        nodes,
                        context.Parsed.GetValue(lines),
                        context.TimeoutOr(_timeLimit),
                        context.Cancellation
                    );
                    bundle["doctor.json"] = Text(DoctorCommand.ToLine(examination), CliJson.Readable.DoctorLine);
                    bundle["raftctl.txt"] = $"raftctl {Version}\n{Environment.Version}\n{Environment.OSVersion}\n";
                    var file =
                        context.Parsed.GetValue(output)
                        ?? string.Create(
                            CultureInfo.InvariantCulture,
                            $"raftcluster-bundle-{terminal.Time.GetUtcNow():yyyyMMdd'T'HHmmss'Z'}.tar.gz"
                        );
                    await WriteAsync(file, bundle, terminal.Time.GetUtcNow(), context.Cancellation);
                    await ShowAsync(context, file, bundle);
                    return nodes.All(node => node.View.Status is null)
                        ? context.Fail(
                            ExitCodes.Unavailable,
                            "unreachable",
                            $"no node could be reached; {file} contains only that error",
                            NodeView.UnreachableHint(nodes.Select(static node => node.View))
                        )
                        : ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static string Version => typeof(BundleCommand).Assembly.GetName().Version!.ToString(fieldCount: 3);

    private static async Task GatherAsync(
        Dictionary<string, string> bundle,
        RaftClusterClient client,
        IReadOnlyList<ExaminedNode> nodes,
        int lines,
        TimeSpan timeLimit,
        CancellationToken cancellation
    )
    {
        foreach (var node in nodes)
        {
            var folder = node.Name.Replace('/', '_').Replace(':', '_');
            if (node.View.Status is not { } status)
            {
                bundle[$"{folder}/unreachable.txt"] =
                    $"{node.View.Url.GetLeftPart(UriPartial.Authority)}: {node.View.Failure}\n";
                continue;
            }

            bundle[$"{folder}/status.json"] = Text(status, CliJson.Readable.ClusterStatus);
            if (node.Report is { } report)
            {
                // The node has redacted these already. Redact again, because a node of another version may recognize
                // fewer secrets.
                bundle[$"{folder}/node.json"] = Text(
                    report with
                    {
                        Options = Redaction.Of(report.Options),
                    },
                    CliJson.Readable.NodeReport
                );
            }

            await AddFileAsync(
                bundle,
                $"{folder}/log.txt",
                async () => Redaction.Of(await client.GetNodeLogAsync(node.View.Url, lines, timeLimit, cancellation))
            );
            await AddFileAsync(
                bundle,
                $"{folder}/readyz.txt",
                async () => (await client.GetHealthAsync(node.View.Url, timeLimit, cancellation)).Report
            );
        }
    }

    /// <summary>Adds a file to the bundle. If the request fails, the file contains the error instead.</summary>
    private static async Task AddFileAsync(Dictionary<string, string> bundle, string name, Func<Task<string>> get)
    {
        try
        {
            bundle[name] = await get();
        }
        catch (RaftClusterException failed)
        {
            bundle[name] = $"request failed: {failed.Message}\n";
        }
    }

    private static async Task WriteAsync(
        string file,
        Dictionary<string, string> bundle,
        DateTimeOffset now,
        CancellationToken cancellation
    )
    {
        await using var stream = new FileStream(file, FileMode.CreateNew, FileAccess.Write);
        await using var packed = new GZipStream(stream, CompressionLevel.Optimal);
        await using var tar = new TarWriter(packed);
        foreach (var (name, text) in bundle.OrderBy(entry => entry.Key, StringComparer.Ordinal))
        {
            await tar.WriteEntryAsync(
                new PaxTarEntry(TarEntryType.RegularFile, name)
                {
                    DataStream = new MemoryStream(Encoding.UTF8.GetBytes(text)),
                    ModificationTime = now,
                },
                cancellation
            );
        }
    }

    private static async Task ShowAsync(CommandContext context, string file, Dictionary<string, string> bundle)
    {
        var names = bundle
            .OrderBy(entry => entry.Key, StringComparer.Ordinal)
            .Select(entry => new BundledLine(entry.Key, Encoding.UTF8.GetByteCount(entry.Value)))
            .ToList();
        if (context.Json)
        {
            await context.PrintJsonAsync(new BundleLine(file, names), CliJson.Readable.BundleLine);
            return;
        }

        await context.Terminal.Out.WriteLineAsync($"{file} holds:");
        foreach (var (name, bytes) in names)
        {
            await context.Terminal.Out.WriteLineAsync($"  {name}  {Bytes.Format(bytes)}");
        }

        await context.Terminal.Out.WriteLineAsync(
            "The bundle contains no keys, values, tokens or passwords. It does "
                + "contain addresses, directory paths and node names."
        );
    }

    private static string Text<T>(T value, System.Text.Json.Serialization.Metadata.JsonTypeInfo<T> type) =>
        JsonSerializer.Serialize(value, type) + "\n";
}

internal sealed record BundleLine(string File, IReadOnlyList<BundledLine> Holds);

internal sealed record BundledLine(string Name, long Bytes);
