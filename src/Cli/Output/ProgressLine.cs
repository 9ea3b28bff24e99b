using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>A terminal line that is rewritten to show the progress of a long operation.</summary>
internal sealed class ProgressLine(Terminal terminal)
{
    private static readonly TimeSpan _every = TimeSpan.FromMilliseconds(250);

    private readonly Lock _writing = new();
    private readonly long _startedAt = terminal.Time.GetTimestamp();

    // The timestamp of the last update; 0 while nothing is shown.
    private long _shownAt;

    internal bool IsShown { get; init; } = terminal.IsInteractive;

    /// <summary>Updates the line, at most four times a second.</summary>
    /// <param name="text">Builds the text from the elapsed seconds, which are always above 0.</param>
    internal void Show(Func<double, FormattableString> text)
    {
        if (!IsShown || WasUpdatedRecently())
        {
            return;
        }

        lock (_writing)
        {
            Volatile.Write(ref _shownAt, terminal.Time.GetTimestamp());
            var seconds = Math.Max(0.001, terminal.Time.GetElapsedTime(_startedAt).TotalSeconds);
            // The trailing spaces erase the end of a slightly longer previous text.
            terminal.Error.Write($"\r{text(seconds).ToString(CultureInfo.InvariantCulture)}   ");
        }
    }

    /// <summary>Waits for work that reports nothing itself, and shows what it does and for how long.</summary>
    /// <param name="work">The work.</param>
    /// <param name="describe">Returns the progress text.</param>
    internal async Task<T> WhileAsync<T>(Task<T> work, Func<string> describe)
    {
        var width = 0;
        while (IsShown && !await work.CompletesWithinAsync(_every))
        {
            var line = $"{describe()}, {(long)terminal.Time.GetElapsedTime(_startedAt).TotalSeconds} s";
            width = Math.Max(width, line.Length);
            await terminal.Error.WriteAsync($"\r{line.PadRight(width)}");
        }

        // Erase the line, if it was shown.
        if (width > 0)
        {
            await terminal.Error.WriteAsync($"\r{new string(' ', width)}\r");
        }

        return await work;
    }

    /// <summary>Shows the final state, if any progress was shown, and ends the line.</summary>
    internal void End(Func<double, FormattableString> text)
    {
        // Resetting the timestamp makes Show write even right after an update.
        if (Interlocked.Exchange(ref _shownAt, 0) != 0)
        {
            Show(text);
            terminal.Error.WriteLine();
        }
    }

    internal void End()
    {
        if (_shownAt != 0)
        {
            terminal.Error.WriteLine();
        }
    }

    private bool WasUpdatedRecently() =>
        Volatile.Read(ref _shownAt) is var lastUpdate and not 0 && terminal.Time.GetElapsedTime(lastUpdate) < _every;
}
