using System.Text;
using RaftCluster.Node.Platform.Faults;
using RaftCluster.Shared;

namespace RaftCluster.Node.Platform.Security;

/// <summary>
/// A value that is parsed from a few small files and reloaded when they change, so that certificates and tokens can be
/// replaced while a node runs. The files are polled when the value is read, at most every few seconds. Thread-safe.
/// </summary>
/// <remarks>
/// While the files are unusable, there are two policies. By default the previous value stays, which suits certificates.
/// With a <see cref="Fallback"/>, a substitute takes its place, so that deleting a file of tokens withdraws them.
/// </remarks>
internal sealed partial class WatchedFiles<T>
    where T : class
{
    private static readonly TimeSpan _pollInterval = TimeSpan.FromSeconds(5);

    // Poll faster in fallback, because the files may have been read in the middle of their replacement.
    private static readonly TimeSpan _fallbackPollInterval = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan _pollTimeout = TimeSpan.FromSeconds(3);

    private readonly string[] _files;
    private readonly Func<byte[][], T> _read;
    private readonly Func<T, T, string?>? _validateChange;
    private readonly TimeProvider _time;
    private readonly ILogger _log;

    // The bytes that a poll compares the files with, to find out whether they have changed.
    private byte[][] _contents;
    private volatile T _current;

    // Whether _current came from Fallback, because the files can't be used.
    private volatile bool _isInFallback;
    private bool _isPolling;
    private long _polledAt;

    // Why the files were last found unusable, so that the same warning is not logged at every poll.
    private string? _lastReason;

    /// <summary>Reads the files.</summary>
    /// <param name="read">
    /// Parses their contents, or throws an <see cref="InvalidDataException"/> that names the file.
    /// </param>
    /// <param name="validateChange">
    /// Returns why the current value must not be replaced by a new one; null if it may.
    /// </param>
    /// <exception cref="InvalidDataException">A file's content is invalid.</exception>
    /// <exception cref="IOException">A file can't be read.</exception>
    /// <exception cref="UnauthorizedAccessException">A file may not be read.</exception>
    public WatchedFiles(
        string[] files,
        Func<byte[][], T> read,
        TimeProvider time,
        ILogger log,
        Func<T, T, string?>? validateChange = null
    )
    {
        _files = files;
        _read = read;
        _time = time;
        _log = log;
        _validateChange = validateChange;
        _contents = ReadContents();
        _current = read(_contents);
        _polledAt = time.GetTimestamp();
    }

    /// <summary>
    /// Creates a substitute value, given the reason, while the files are missing, forbidden or malformed. Without it,
    /// the previous value stays in use.
    /// </summary>
    public Func<string, T>? Fallback { get; init; }

    /// <summary>The current value. If the files can't be used, it is the previous value or the fallback.</summary>
    public T Current
    {
        get
        {
            // Only one thread polls. The others do not wait for it, and get the previous value.
            var interval = _isInFallback ? _fallbackPollInterval : _pollInterval;
            if (
                _time.GetElapsedTime(Volatile.Read(ref _polledAt)) >= interval
                && !Interlocked.Exchange(ref _isPolling, true)
            )
            {
                // A hung disk must hold neither the caller nor a thread of the pool for long.
                var polling = Task.Factory.StartNew(
                    Poll,
                    CancellationToken.None,
                    TaskCreationOptions.LongRunning,
                    TaskScheduler.Default
                );
                if (!polling.Wait(_pollTimeout))
                {
                    WarnUnchanged($"the disk of {string.Join(", ", _files)} does not respond");
                }
            }

            return _current;
        }
    }

    /// <summary>Why the last poll could not use the files; null if it could.</summary>
    public string? Problem => Volatile.Read(ref _lastReason);

    /// <summary>Whether a file that was loaded last has this text.</summary>
    public bool Contains(string text) =>
        Array.Exists(_contents, content => content.AsSpan().IndexOf(Encoding.UTF8.GetBytes(text)) >= 0);

    private void Poll()
    {
        Volatile.Write(ref _polledAt, _time.GetTimestamp());
        try
        {
            var contents = ReadContents();
            var isSame = contents.Zip(_contents).All(pair => pair.First.AsSpan().SequenceEqual(pair.Second));
            if (!isSame)
            {
                Reload(contents);
            }
            else if (!_isInFallback)
            {
                // These are the good contents, so a later failure deserves a new warning.
                _lastReason = null;
            }
        }
        catch (Exception unusable) when (Fallback is not null && IsCausedByFiles(unusable))
        {
            SwitchToFallback(Fallback, unusable);
        }
        catch (Exception unusable) when (unusable is IOException or UnauthorizedAccessException or InvalidDataException)
        {
            // Perhaps only some of the files are replaced so far. The next poll finds the rest.
            WarnUnchanged(OneLine.Of(unusable));
        }
        finally
        {
            Volatile.Write(ref _isPolling, false);
        }
    }

    /// <summary>Parses contents that have changed, and makes them the current value if that is allowed.</summary>
    private void Reload(byte[][] contents)
    {
        if (Fallback is not null)
        {
            // The fallback is polled often. Remember the contents first, so that malformed ones are parsed only once.
            _contents = contents;
        }

        var next = _read(contents);
        if (_validateChange?.Invoke(_current, next) is { } reason)
        {
            WarnUnchanged(reason);
            return;
        }

        _current = next;
        _contents = contents;
        _lastReason = null;
        _isInFallback = false;
        LogRead(_log, string.Join(", ", _files));
    }

    private void SwitchToFallback(Func<string, T> createFallback, Exception failure)
    {
        var isMissingOrForbidden = failure is not InvalidDataException;
        if (isMissingOrForbidden)
        {
            // Store a dummy, so that the files count as changed when they are back, even with their old contents.
            _contents = [.. _files.Select(static _ => new byte[] { byte.MaxValue })];
        }

        // Creating the fallback logs a warning, so do that only when the reason is new.
        var reason = OneLine.Of(failure);
        if (!_isInFallback || _lastReason != reason)
        {
            _current = createFallback(reason);
        }

        _lastReason = reason;
        _isInFallback = true;
    }

    /// <summary>
    /// Whether a failure is caused by the files themselves. Others, such as too many open files, must not trigger the
    /// fallback, because a client could cause them.
    /// </summary>
    private static bool IsCausedByFiles(Exception failure) =>
        failure
            is FileNotFoundException
                or DirectoryNotFoundException
                or UnauthorizedAccessException
                or InvalidDataException;

    /// <summary>
    /// Logs why the previous value stays in use, once per reason, because the files are polled repeatedly.
    /// </summary>
    private void WarnUnchanged(string reason)
    {
        if (_lastReason != reason)
        {
            _lastReason = reason;
            LogKept(_log, reason);
        }
    }

    private byte[][] ReadContents() => [.. _files.Select(TextFile.ReadBytes)];

    [LoggerMessage(1801, LogLevel.Information, "reloaded: {Files}")]
    private static partial void LogRead(ILogger log, string files);

    [LoggerMessage(
        1802,
        LogLevel.Warning,
        "could not reload the files, so their previous contents stay in use: {Reason}"
    )]
    private static partial void LogKept(ILogger log, string reason);
}
