using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary><c>raftctl compact</c>: drops history now, instead of when it grows too old.</summary>
internal static class CompactCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals)
    {
        var keep = new Option<long?>("--keep")
        {
            Description =
                "The oldest revision that stays readable. It is a revision, as 'raftctl status' shows, and not a "
                + "count like the node's --keep-revisions. Default: the newest, which drops all history.",
            HelpName = "revision",
        };
        var older = new Option<TimeSpan?>("--older")
        {
            Description = "Drops the history that is older than this, such as 10m, 48h or 7d.",
            HelpName = "age",
            CustomParser = result => Durations.ParseAge(result),
        };
        var force = new Option<bool>("--force")
        {
            Description =
                "Also drops history that subscriptions have yet to deliver. Those subscriptions stop, in the "
                + "state 'lost', until you replay them.",
        };
        var command = new Command(
            "compact",
            "Drops history on every node, never current rows. The disk space is freed within seconds to minutes."
        )
        {
            keep,
            older,
            force,
        };
        command.Validators.Add(result =>
        {
            if (result.Given(keep) is < 1)
            {
                result.AddError("--keep must be a revision of 1 or more.");
            }

            if (result.GetResult(keep) is not null && result.GetResult(older) is not null)
            {
                result.AddError("--keep and --older can't be used together: specify one.");
            }
        });
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var revision = context.Parsed.GetValue(keep);
                    if (
                        context.Parsed.GetResult(older) is { Tokens: [{ Value: var text }] }
                        && !Durations.HasUnit(text)
                    )
                    {
                        // Compaction can't be undone, so warn. Don't fail, because scripts may really mean seconds.
                        await context.Terminal.Error.WriteLineAsync(
                            $"raftctl: --older {text} has no unit, so it is {text} seconds; days are written {text}d."
                        );
                    }

                    var age = context.Parsed.GetValue(older);
                    var isForced = context.Parsed.GetValue(force);
                    var result = await CompactAsync(client, revision, age, isForced, context.Cancellation);
                    await context.PrintAsync(
                        result,
                        CliJson.Readable.CompactResult,
                        string.Create(
                            CultureInfo.InvariantCulture,
                            $"history is kept from revision {result.OldestRevision} on; "
                                + $"the cluster is at revision {result.Revision}"
                        )
                    );
                    if (result.HeldBy is { } holders)
                    {
                        await context.Terminal.Error.WriteLineAsync(
                            "raftctl: newer history is retained until these subscriptions deliver it: "
                                + $"{string.Join(", ", holders)}; --force drops it, and they lose those events."
                        );
                    }

                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static async Task<CompactResult> CompactAsync(
        RaftClusterClient client,
        long? revision,
        TimeSpan? age,
        bool isForced,
        CancellationToken cancellation
    )
    {
        if (age is { } old)
        {
            return await (
                isForced ? client.ForceCompactAsync(old, cancellation) : client.CompactAsync(old, cancellation)
            );
        }

        // Without --keep, only the newest revision stays. A new cluster is at 0, but the lowest valid value is 1.
        var oldestRevision = revision ?? Math.Max(1, (await client.GetStatusAsync(cancellation)).Revision);
        return await (
            isForced
                ? client.ForceCompactAsync(oldestRevision, cancellation)
                : client.CompactAsync(oldestRevision, cancellation)
        );
    }
}
