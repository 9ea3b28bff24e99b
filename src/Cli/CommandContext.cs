using System.Collections.Immutable;
using System.CommandLine;
using System.Diagnostics;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// The state of a running command: its parsed arguments, terminal and cancellation token. Also wraps command actions in
/// the common error handling.
/// </summary>
internal sealed class CommandContext(
    ParseResult parsed,
    Terminal terminal,
    GlobalOptions globals,
    CancellationToken cancellation
)
{
    internal ParseResult Parsed => parsed;

    internal Terminal Terminal => terminal;

    internal bool Json => parsed.GetValue(globals.Json);

    internal TimeSpan Timeout => parsed.GetValue(globals.Timeout);

    internal bool IsTimeoutSpecified => parsed.GetResult(globals.Timeout) is { Implicit: false };

    /// <summary>
    /// How long a node may take to report its state before it counts as unreachable. The default is short, so that one
    /// silent node does not hold up the report on the others.
    /// </summary>
    internal TimeSpan QueryTimeout => TimeoutOr(TimeSpan.FromSeconds(2));

    internal CancellationToken Cancellation => cancellation;

    /// <summary>The idempotency key of the command's write; null if it has none yet.</summary>
    internal string? IdempotencyKey { get; set; }

    /// <summary>The outcome of the command's write, once known.</summary>
    internal Outcome Outcome { get; set; }

    internal EarlierSteps Steps => globals.Steps;

    /// <summary>The endpoints that the user specified; empty for a command that needs no cluster.</summary>
    internal ImmutableArray<Uri> Nodes { get; private set; } = [];

    /// <summary>The saved context that the command uses; null for none.</summary>
    internal SavedContext? Saved { get; private set; }

    /// <summary>Follows advice to run a command, which would otherwise use another context; null if needless.</summary>
    internal string? ContextReminder =>
        Saved is not null && parsed.GetValue(globals.Context) is not null
            ? $"Add --context {Saved.Name} to each command for this cluster."
            : null;

    /// <summary>For a further client. A token's file may be a pipe, which can be read only once.</summary>
    internal RaftClusterOptions? ClientOptions { get; private set; }

    /// <summary>
    /// The timeout of a step: <c>--timeout</c> if the user specified it, and otherwise the step's own.
    /// </summary>
    internal TimeSpan TimeoutOr(TimeSpan usual) => IsTimeoutSpecified ? Timeout : usual;

    /// <summary>Pauses the command. A loop that waits with a deadline uses a <see cref="Poller"/>.</summary>
    internal Task DelayAsync(TimeSpan delay) => Task.Delay(delay, terminal.Time, cancellation);

    /// <summary>Prints a result: as one line of JSON with <c>--json</c>, and otherwise as text.</summary>
    internal Task PrintAsync<T>(T value, JsonTypeInfo<T> type, string? text) =>
        Json ? PrintJsonAsync(value, type) : terminal.Out.WriteLineAsync(text);

    internal Task PrintJsonAsync<T>(T value, JsonTypeInfo<T> type) =>
        terminal.Out.WriteLineAsync(JsonSerializer.Serialize(value, type));

    /// <summary>Runs a command's action, and turns its failures into lines and exit codes.</summary>
    internal static Func<ParseResult, CancellationToken, Task<int>> Action(
        Terminal terminal,
        GlobalOptions globals,
        Func<CommandContext, Task<int>> action
    ) =>
        async (parsed, cancellation) =>
        {
            var context = new CommandContext(parsed, terminal, globals, cancellation);
            try
            {
                return await action(context);
            }
            catch (ReaderLeftException)
            {
                // The reader closed the pipe early, as head does. That is not an error.
                return ExitCodes.Ok;
            }
            catch (OutputException unwritten)
            {
                return new Failure(ExitCodes.Local, "local", unwritten.Message, Hint: null, context.Outcome).Report(
                    terminal,
                    context.Json
                );
            }
            catch (Exception failed) when (Failure.Of(failed) is not null)
            {
                // Failure.Of knows all expected exceptions. Any other one is a bug, and is not caught here.
                return context.Fail(Failure.Of(failed)!.WithIdempotencyKey(context.IdempotencyKey));
            }
        };

    /// <summary>
    /// Wraps a command's action as <see cref="Action"/> does, and also gives it a client that is connected to the
    /// cluster.
    /// </summary>
    /// <param name="terminal">The command's input and output.</param>
    /// <param name="globals">The options that every command knows.</param>
    /// <param name="action">The command's action, which returns the exit code.</param>
    /// <param name="tune">Adjusts the client's options; null keeps the defaults.</param>
    internal static Func<ParseResult, CancellationToken, Task<int>> ClientAction(
        Terminal terminal,
        GlobalOptions globals,
        Func<CommandContext, RaftClusterClient, Task<int>> action,
        Func<RaftClusterOptions, RaftClusterOptions>? tune = null
    ) =>
        Action(
            terminal,
            globals,
            async context =>
            {
                if (await context.ChooseClusterAsync() is not { } options)
                {
                    return ExitCodes.Usage;
                }

                using var client = new RaftClusterClient(tune?.Invoke(options) ?? options);
                var file = context.Parsed.GetValue(globals.SessionFile) ?? terminal.Environment("RAFT_SESSION_FILE");
                using var session = string.IsNullOrEmpty(file) ? null : new SessionFile(file, client, terminal);
                return await action(context, client);
            }
        );

    /// <summary>Chooses the cluster, and builds the options of a client for it.</summary>
    /// <returns>Null if an endpoint is invalid. The error has then been printed.</returns>
    internal async Task<RaftClusterOptions?> ChooseClusterAsync()
    {
        if (Target.Of(parsed, terminal, globals) is not { } target)
        {
            return null;
        }

        (Nodes, Saved) = target;
        if (Saved is not null && !Json && !ReadingCommands.Contains(ExampleHelp.PathOf(parsed.CommandResult)))
        {
            await terminal.Error.WriteLineAsync($"raftctl: using the context {Saved.Name}");
        }

        try
        {
            // The token file may be a named pipe, whose read blocks its thread and ignores signals.
            return ClientOptions = await Task.Run(
                    () =>
                        globals.ClientOptions(parsed, terminal, target) with
                        {
                            IdempotencyKeyOf = IdempotencyKeyOption.DerivedKeysOf(parsed),
                        },
                    CancellationToken.None
                )
                .WaitAsync(cancellation);
        }
        catch (OperationCanceledException stopped)
        {
            throw new InputStoppedException("the token and CA files", stopped);
        }
    }

    /// <summary>Passes this command's endpoints and context on to a child process.</summary>
    internal void PassClusterTo(ProcessStartInfo child)
    {
        child.Environment["RAFT_ENDPOINTS"] = string.Join(',', Nodes.Select(node => node.AbsoluteUri.TrimEnd('/')));

        // A context that --endpoints has overridden would contradict them.
        _ = child.Environment.Remove(Target.ContextVariable);
        PassContextTo(child);
    }

    /// <summary>Passes this command's context on to each raftctl that a child process runs.</summary>
    internal void PassContextTo(ProcessStartInfo child)
    {
        if (Saved is null)
        {
            return;
        }

        child.Environment[Target.ContextVariable] = Saved.Name;
        ContextFile.PassTo(child, terminal);

        // Otherwise the child would act as the context's caller, whom these flags have replaced.
        Pass("RAFT_TOKEN_FILE", globals.TokenFile);
        Pass("RAFT_CERT", globals.Certificate);
        Pass("RAFT_CERT_KEY", globals.Key);

        void Pass(string variable, Option<string?> flag)
        {
            if (parsed.GetValue(flag) is { Length: > 0 } file)
            {
                child.Environment[variable] = Path.GetFullPath(file);
            }
        }
    }

    internal int Fail(int exitCode, string code, string message, string? hint = null) =>
        Fail(Failure.Of(exitCode, code, message, hint));

    /// <summary>Reports a failure. If the context may be its cause, the hint names that.</summary>
    internal int Fail(Failure failure)
    {
        // A lock's own requests are not the work that its command was run for.
        failure = parsed.CommandResult.Command is RunningCommand ? failure : Steps.Correct(failure);
        if (
            Saved is not null
            && (ClientOptions is null || failure.Code is "unreachable" or "unauthenticated" or "forbidden")
        )
        {
            var show = $"'raftctl context show {Saved.Name}' shows the context that is in use.";
            failure = failure with
            {
                Hint = failure.Hint is null or Failure.NoClusterHint ? show : $"{failure.Hint} {show}",
            };
        }
        else if (
            ContextReminder is { } reminder
            && failure.Hint?.Contains("raftctl ", StringComparison.Ordinal) == true
        )
        {
            failure = failure with { Hint = $"{failure.Hint}\n{reminder}" };
        }

        return failure.Report(terminal, Json);
    }
}
