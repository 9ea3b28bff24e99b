using System.CommandLine;
using System.Globalization;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// <c>raftctl subscription</c>: manages the subscriptions that deliver changes to workers and webhooks.
/// </summary>
internal static class SubscriptionCommand
{
    internal static Command Create(Terminal terminal, GlobalOptions globals) =>
        new("subscription", "Delivers changes to workers and webhooks, at least once.")
        {
            SubscriptionCreateCommand.Create(terminal, globals),
            List(terminal, globals),
            Named(terminal, globals, new("show", "Shows a subscription's definition, state and lag."), ShowAsync),
            Named(terminal, globals, new("pause", "Stops the deliveries. History is still retained."), PauseAsync),
            Named(
                terminal,
                globals,
                new("resume", "Resumes the deliveries, and retries failed events now."),
                ResumeAsync
            ),
            Replay(terminal, globals),
            Dead(terminal, globals),
            Named(
                terminal,
                globals,
                new(
                    "secret",
                    "Gives a webhook a new signing secret and prints it. For 24 hours, requests are also "
                        + "signed with the old secret."
                ),
                SecretAsync
            ),
            Named(
                terminal,
                globals,
                new("delete", "Deletes a subscription, with its progress and dead letters."),
                DeleteAsync
            ),
        };

    /// <summary>Gives a command the subscription's name as its first argument, and its action.</summary>
    internal static Command Named(
        Terminal terminal,
        GlobalOptions globals,
        Command command,
        Func<CommandContext, SubscriptionClient, Task<int>> action
    )
    {
        var name = new Argument<string>("name") { Description = "The subscription's name, such as jobs." };
        command.Arguments.Insert(0, name);
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var subscription = client.Subscriptions[context.Parsed.GetRequiredValue(name)];
                    try
                    {
                        return await action(context, subscription);
                    }
                    catch (RaftClusterException missing) when (missing.Code == "absent")
                    {
                        return Missing(context, subscription);
                    }
                }
            )
        );
        return command;
    }

    private static Command List(Terminal terminal, GlobalOptions globals)
    {
        var command = new Command(
            "list",
            "Lists the subscriptions with state, lag and dead letters; NDJSON with --json."
        );
        command.SetAction(
            CommandContext.ClientAction(
                terminal,
                globals,
                async (context, client) =>
                {
                    var list = new ListOutput(context, "subscriptions", SubscriptionText.Headings);
                    foreach (var status in await client.Subscriptions.ListAsync(context.Cancellation))
                    {
                        if (context.Json)
                        {
                            await terminal.Out.WriteLineAsync(status.Json);
                            continue;
                        }

                        list.Add(SubscriptionText.Cells(status));
                    }

                    list.End();
                    return ExitCodes.Ok;
                }
            )
        );
        return command;
    }

    private static Command Replay(Terminal terminal, GlobalOptions globals)
    {
        var from = new Option<string?>("--from")
        {
            Description = "Continues at this revision: 0 for all rows first, now for the next change.",
            HelpName = "revision",
        };
        var dead = new Option<bool>("--dead") { Description = "Delivers the dead letters again." };
        var command = new Command(
            "replay",
            "Delivers changes or dead letters again. This also resumes a subscription in the state 'lost'."
        )
        {
            from,
            dead,
        };
        command.Validators.Add(result =>
        {
            // Exactly one of the two options is required.
            if ((result.Given(from) is not null) == result.Given(dead))
            {
                result.AddError("Give either --from or --dead.");
            }
            else if (result.Given(from) is { } text and not "now" && RevisionOf(text) is null)
            {
                result.AddError($"--from takes a revision, 0 or now, not '{text}'.");
            }
        });
        return Named(
            terminal,
            globals,
            command,
            async (context, subscription) =>
            {
                if (context.Parsed.GetValue(from) is not { } text)
                {
                    return await PrintStatusAsync(
                        context,
                        await subscription.ReplayDeadLettersAsync(context.Cancellation)
                    );
                }

                // This is null for "now", the only other text that the validator accepts.
                var revision = RevisionOf(text);
                var moved = await subscription.ReplayAsync(revision, context.Cancellation);
                var position = revision switch
                {
                    null => "the next change",
                    0 => "all rows",
                    _ => $"revision {revision}",
                };
                await terminal.Out.WriteLineAsync(
                    context.Json ? moved.Json : $"{moved.Name} continues with {position}"
                );
                return ExitCodes.Ok;
            }
        );
    }

    private static Command Dead(Terminal terminal, GlobalOptions globals)
    {
        var discard = new Option<bool>("--discard") { Description = "Deletes all dead letters permanently." };
        var command = new Command("dead", "Lists the events whose last attempt failed; with --json also their rows.")
        {
            discard,
        };
        return Named(
            terminal,
            globals,
            command,
            async (context, subscription) =>
            {
                if (context.Parsed.GetValue(discard))
                {
                    return await PrintStatusAsync(
                        context,
                        await subscription.DiscardDeadLettersAsync(context.Cancellation)
                    );
                }

                // A heading that starts with '>' is that of a column of numbers.
                var list = new ListOutput(context, "dead letters", "id", "at", ">attempts", "change", "why");
                await foreach (var letter in subscription.ListDeadLettersAsync(context.Cancellation))
                {
                    if (context.Json)
                    {
                        await terminal.Out.WriteLineAsync(letter.Json);
                        continue;
                    }

                    list.Add(SubscriptionText.Cells(letter));
                }

                list.End();
                return ExitCodes.Ok;
            }
        );
    }

    private static async Task<int> ShowAsync(CommandContext context, SubscriptionClient subscription)
    {
        if (await subscription.GetAsync(context.Cancellation) is not { } status)
        {
            return Missing(context, subscription);
        }

        var text = context.Json ? status.Json : string.Join('\n', SubscriptionText.Lines(status));
        await context.Terminal.Out.WriteLineAsync(text);
        return ExitCodes.Ok;
    }

    private static async Task<int> PauseAsync(CommandContext context, SubscriptionClient subscription) =>
        await PrintStatusAsync(context, await subscription.PauseAsync(context.Cancellation));

    private static async Task<int> ResumeAsync(CommandContext context, SubscriptionClient subscription) =>
        await PrintStatusAsync(context, await subscription.ResumeAsync(context.Cancellation));

    private static async Task<int> SecretAsync(CommandContext context, SubscriptionClient subscription)
    {
        var secret = await subscription.RotateSecretAsync(context.Cancellation);
        await context.Terminal.Out.WriteLineAsync(context.Json ? $"{{\"secret\":\"{secret}\"}}" : secret);
        return ExitCodes.Ok;
    }

    private static async Task<int> DeleteAsync(CommandContext context, SubscriptionClient subscription) =>
        await subscription.DeleteAsync(context.Cancellation) ? ExitCodes.Ok : Missing(context, subscription);

    private static async Task<int> PrintStatusAsync(CommandContext context, SubscriptionStatus status)
    {
        await context.Terminal.Out.WriteLineAsync(context.Json ? status.Json : SubscriptionText.Summary(status));
        return ExitCodes.Ok;
    }

    private static int Missing(CommandContext context, SubscriptionClient subscription) =>
        context.Fail(
            ExitCodes.NotFound,
            "not-found",
            $"there is no subscription '{subscription.Name}'",
            "'raftctl subscription list' shows the existing subscriptions."
        );

    private static long? RevisionOf(string text) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) ? revision : null;
}
