using Spectre.Console;

namespace RaftCluster.Cli;

/// <summary>A command's environment: its standard streams, environment variables, clock and signals.</summary>
internal sealed class Terminal
{
    internal required TextWriter Out { get; init; }

    /// <summary>Bytes to standard output: values as they are.</summary>
    internal required Stream OutBytes { get; init; }

    internal required TextWriter Error { get; init; }

    internal required Stream In { get; init; }

    /// <summary>Whether a person types the input.</summary>
    internal bool IsTyped { get; init; }

    /// <summary>Whether a script runs the command, which then must not wait for an answer.</summary>
    internal bool IsInScript { get; init; }

    /// <summary>The command line that runs this program; null if it is not a separate process.</summary>
    internal string[]? Program { get; init; }

    /// <summary>
    /// Whether the output's reader has closed the pipe, as <c>head</c> does, so that the command can stop.
    /// </summary>
    internal Func<bool> IsReaderGone { get; init; } = static () => false;

    /// <summary>Whether standard output is a terminal.</summary>
    internal required bool IsInteractive { get; init; }

    /// <summary>Whether standard error is a terminal.</summary>
    internal bool IsErrorInteractive { get; init; }

    internal required Func<string, string?> Environment { get; init; }

    internal TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Cancelled by the second Ctrl-C, which requests an immediate stop.</summary>
    internal CancellationToken Hurry { get; init; }

    internal SignalRelay Signals { get; init; } = new();

    /// <summary>Draws tables on <see cref="Out"/>.</summary>
    internal IAnsiConsole Canvas =>
        field ??= AnsiConsole.Create(
            new AnsiConsoleSettings
            {
                Out = IsInteractive ? new AnsiConsoleOutput(Out) : new PlainOutput(Out),
                Ansi = IsInteractive ? AnsiSupport.Detect : AnsiSupport.No,
                ColorSystem = IsInteractive ? ColorSystemSupport.Detect : ColorSystemSupport.NoColors,
                Interactive = IsInteractive ? InteractionSupport.Detect : InteractionSupport.No,
            }
        );

    /// <summary>An environment variable; null if it is unset or blank.</summary>
    internal string? Variable(string name) =>
        Environment(name) is { } value && !string.IsNullOrWhiteSpace(value) ? value : null;

    internal static Terminal OfProcess(Signals signals)
    {
        // Told: a full disk is an error, but a closed pipe is only recorded, so that a listing can stop early. Fatal:
        // both are errors, because a value's bytes are useless unless they are complete. Ignored: a failure of standard
        // error can't be reported.
        var output = StandardOutput.Open(Descriptors.Output, OutputLossPolicy.Told);
        // A descriptor that was not inherited was closed at startup. Its number now belongs to a file of the runtime,
        // so it must not be used.
        var isInteractive = !Console.IsOutputRedirected && Descriptors.IsInherited(Descriptors.Output);
        return new Terminal
        {
            // The drawing library recognizes a terminal only by the runtime's own writer.
            Out = isInteractive ? Console.Out : output.AsText(),
            OutBytes = StandardOutput.Open(Descriptors.Output, OutputLossPolicy.Fatal),
            Error =
                Console.IsErrorRedirected || !Descriptors.IsInherited(Descriptors.Error)
                    ? StandardOutput.Open(Descriptors.Error, OutputLossPolicy.Ignored).AsText()
                    : Console.Error,
            In = new StandardInput(Descriptors.IsInherited(Descriptors.Input) ? Console.OpenStandardInput() : null),
            IsInteractive = isInteractive,
            IsErrorInteractive = !Console.IsErrorRedirected,
            IsTyped = !Console.IsInputRedirected,
            IsInScript = Posix.IsInScript(),
            Program = System.Environment.ProcessPath switch
            {
                null => null,
                // Started as "dotnet raftctl.dll", so the command line needs both.
                var host when Path.GetFileName(host) == "dotnet" => [host, System.Environment.GetCommandLineArgs()[0]],
                var own => [own],
            },
            IsReaderGone = () => output.IsUnread,
            Environment = System.Environment.GetEnvironmentVariable,
            Hurry = signals.Hurry,
            Signals = signals.Relay,
        };
    }

    /// <summary>A pipe or a file has no width: nothing is cut or wrapped for it.</summary>
    private sealed class PlainOutput(TextWriter writer) : IAnsiConsoleOutput
    {
        public TextWriter Writer => writer;

        public bool IsTerminal => false;

        public int Width => 1000;

        public int Height => 25;

        public void SetEncoding(System.Text.Encoding encoding) { }
    }
}
