using System.Globalization;

namespace RaftCluster.Cli;

/// <summary>One line that a person sees changing while something takes long.</summary>
internal sealed class ProgressLine(Terminal terminal)
{
    private static readonly TimeSpan _every = TimeSpan.FromMilliseconds(250);

    private readonly Lock _writing = new();
    private readonly long _begun = terminal.Time.GetTimestamp();
    private long _shown;

    /// <summary>Shows how far it is, if it is time for that.</summary>
    /// <param name="text">Makes the line of the seconds since the beginning, which are more than 0.</param>
    internal void Show(Func<double, FormattableString> text)
    {
        if (!terminal.IsInteractive || (Volatile.Read(ref _shown) is var shown and not 0 && terminal.Time.GetElapsedTime(shown) < _every))
        {
            return;
        }

        lock (_writing)
        {
            Volatile.Write(ref _shown, terminal.Time.GetTimestamp());
            var seconds = Math.Max(0.001, terminal.Time.GetElapsedTime(_begun).TotalSeconds);
            terminal.Error.Write($"\r{text(seconds).ToString(CultureInfo.InvariantCulture)}   ");
        }
    }

    /// <summary>Waits for work that reports nothing itself, and shows what it does and for how long.</summary>
    /// <param name="work">The work.</param>
    /// <param name="doing">Says how far it is.</param>
    internal async Task<T> WhileAsync<T>(Task<T> work, Func<string> doing)
    {
        var width = 0;
        while (terminal.IsInteractive && await Task.WhenAny(work, Task.Delay(_every)) != work)
        {
            var line = $"{doing()}, {(long)terminal.Time.GetElapsedTime(_begun).TotalSeconds} s";
            width = Math.Max(width, line.Length);
            await terminal.Error.WriteAsync($"\r{line.PadRight(width)}");
        }

        if (width > 0)
        {
            await terminal.Error.WriteAsync($"\r{new string(' ', width)}\r");
        }

        return await work;
    }

    /// <summary>Shows the last state, if any was shown, and leaves the line.</summary>
    internal void End(Func<double, FormattableString> text)
    {
        if (Interlocked.Exchange(ref _shown, 0) != 0)
        {
            Show(text);
            terminal.Error.WriteLine();
        }
    }

    /// <summary>Leaves the line.</summary>
    internal void End()
    {
        if (_shown != 0)
        {
            terminal.Error.WriteLine();
        }
    }
}
