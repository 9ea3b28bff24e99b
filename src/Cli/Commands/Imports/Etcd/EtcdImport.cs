using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Imports a running etcd into this cluster. It raises the cluster's revision above etcd's, copies users, leases and
/// rows, follows etcd's changes, and reports when both are equal. If it misses a change, it starts another pass. In
/// these files, "there" is etcd and "here" is the target cluster.
/// </summary>
internal sealed class EtcdImport
{
    /// <summary>
    /// The target's revision is raised to a multiple of this, one to two steps ahead of etcd's. So etcd can keep
    /// running for a long time, and rerunning the import raises nothing.
    /// </summary>
    private const long Ahead = 1_000_000;

    /// <summary>After this many row count mismatches, another client must be writing to the target.</summary>
    private const int MostDifferences = 3;

    private static readonly TimeSpan _period = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan _often = TimeSpan.FromSeconds(1);

    private readonly CommandContext _context;
    private readonly RaftClusterClient _client;
    private readonly EtcdNodes _source;
    private readonly EtcdNodes _target;
    private readonly EtcdPlan _plan;
    private readonly EtcdLeases _leases;
    private readonly EtcdUsers? _users;
    private readonly EtcdWriter _writer;
    private readonly EtcdTransfer _copy;
    private readonly ProgressLine _progress;
    private readonly HashSet<ByteString> _refused = [];
    private readonly TimeProvider _time;
    private readonly TimeSpan _timeLimit;
    private long _total;
    private long _raised;
    private int _differences;
    private long _saidAt;
    private long _saidRevision;
    private bool _wasEqual;
    private volatile bool _follows;

    internal EtcdImport(CommandContext context, RaftClusterClient client, EtcdNodes source, EtcdNodes target, EtcdPlan plan, TimeSpan timeLimit)
    {
        _context = context;
_client = client;
_source = source;
_target = target;
_plan = plan;
_timeLimit = timeLimit;
_time = context.Terminal.Time;
        _leases = new EtcdLeases(source, target, _time);
        _writer = new EtcdWriter(target, _leases, Refuse, context.Terminal.Error.WriteLine);
        _copy = new EtcdTransfer(plan, source, target, _leases, _writer);
        _progress = new ProgressLine(context.Terminal);

        // Roles name etcd's keys, so they fit only a copy of all of them.
        _users = plan is { Prefix: "", To: null }
            ? new EtcdUsers(source, target, context.Terminal.Error.WriteLine)
            : null;
    }

    /// <summary>Runs it until it is interrupted, or until both are equal if that is asked for.</summary>
    internal async Task<int> RunAsync()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_context.Terminal.Hurry);
        // During the initial copy, an interrupt aborts. Afterwards it means: finish once both are equal.
        await using var interruption = _context.Cancellation.Register(() =>
        {
            if (!_follows)
            {
                stop.Cancel();
            }
        });
        using var keeping = CancellationTokenSource.CreateLinkedTokenSource(stop.Token);
        var keeps = Task.CompletedTask;
        try
        {
            var there = await _copy.LookThereAsync(stop.Token);
var here = await _copy.LookHereAsync(stop.Token);
            if (there.ClusterId == here.ClusterId)
            {
                throw new EtcdException(ExitCodes.Usage, "same-cluster", "--from-etcd names the cluster itself that it is to be copied to");
            }

            await RaiseAsync(there.Revision, stop.Token);
            await (_users?.CopyAsync(stop.Token) ?? Task.CompletedTask);
            keeps = _leases.KeepAsync(keeping.Token);
            while (true)
            {
                try
                {
                    return await PassAsync(stop.Token);
                }
                catch (MissedException missed)
                {
                    _progress.End();
                    await _context.Terminal.Error.WriteLineAsync($"All rows are compared again: {missed.Message}.");
                }
            }
        }
        catch (Exception failed) when (stop.IsCancellationRequested && failed is not EtcdException)
        {
            throw new OperationCanceledException("interrupted", failed);
        }
        catch (Grpc.Core.RpcException failed)
        {
            throw EtcdException.Of(EtcdNodes.NameOf(failed), failed);
        }
        finally
        {
            _progress.End();
            await keeping.CancelAsync();
            await keeps;
        }
    }

    /// <summary>
    /// Raises the target's revision above etcd's, so that a client that resumes from an etcd revision learns that it
    /// missed changes.
    /// </summary>
    private async Task RaiseAsync(long revision, CancellationToken stop)
    {
        _raised = ((revision / Ahead) + 2) * Ahead;
        _ = await _client.RaiseRevisionAsync(_raised, stop);
    }

    private async Task<int> PassAsync(CancellationToken stop)
    {
        var begun = _time.GetTimestamp();
var lost = _leases.Lost;
        var revision = (await _copy.LookThereAsync(stop)).Revision;
        _copy.Begin(revision);
        _refused.Clear();
        _total = (await _copy.CountThereAsync(stop)).Count;
        await using var watch = new EtcdWatch(_source, revision + 1, _timeLimit, _time, stop);
        await _leases.CopyAsync(stop);
        await _copy.CompareAsync(ShowCopying, stop);
        _follows = true;
        return await FollowAsync(watch, begun, lost, stop);
    }

    private async Task<int> FollowAsync(EtcdWatch watch, long begun, long lost, CancellationToken stop)
    {
        var asked = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        await using var interruption = _context.Cancellation.Register(asked.SetResult);
        var isCounted = false;
var askedAt = 0L;
var leasesAt = 0L;
        while (true)
        {
            var isLast = asked.Task.IsCompleted || _plan.EndsWhenEqual;
            askedAt = askedAt == 0 && asked.Task.IsCompleted ? _time.GetTimestamp() : askedAt;
            var revision = (await _copy.LookThereAsync(stop)).Revision;
            if (isLast || leasesAt == 0 || _time.GetElapsedTime(leasesAt) >= _often)
            {
                await _leases.CopyAsync(stop);
                leasesAt = _time.GetTimestamp();
            }

            while (await _copy.ChangeAsync(watch, stop))
            {
            }

            Check(begun, lost);
            if (revision > _raised - (Ahead / 2))
            {
                await RaiseAsync(revision, stop);
            }

            if (_copy.Reached >= revision && !_target.HasUnknown && (isCounted || await CompareCountsAsync(stop)))
            {
                isCounted = true;
                if (isLast)
                {
                    // Give the leases' clients a full TTL to switch over.
                    await _leases.RenewAsync(everyOne: true, stop);
                }

                await SayEqualAsync(isLast);
                if (isLast)
                {
                    return _refused.Count > 0 ? ExitCodes.Refused : ExitCodes.Ok;
                }
            }
            else if (askedAt > 0 && _time.GetElapsedTime(askedAt) >= _timeLimit)
            {
                throw new EtcdException(
                    ExitCodes.Interrupted,
                    "not-equal",
                    string.Create(CultureInfo.InvariantCulture, $"etcd is {revision - _copy.Reached} revisions ahead, so both are not equal"),
                    "Programs that still write to etcd must stop first. Run the command again to resume.");
            }

            _progress.Show(_ => $"{(_copy.Reached >= revision ? "equal" : "behind"),-7} revision {revision:N0} of etcd, {_leases.Count:N0} leases");
            var pause = Task.Delay(_period, _time, stop);
            _ = await Task.WhenAny(watch.Answers.WaitToReadAsync(stop).AsTask(), pause, askedAt > 0 ? pause : asked.Task);
            if (watch.Answers.Completion.IsCompleted)
            {
                await watch.Answers.Completion;
            }
        }
    }

    /// <summary>Ends the pass if the target's rows may differ from what it wrote.</summary>
    private void Check(long begun, long lost)
    {
        if (_leases.Lost != lost)
        {
            throw new MissedException("a lease ended here that its client keeps alive in etcd");
        }

        if (_target.UnknownAt > begun && !_target.HasUnknown)
        {
            throw new MissedException("the outcome of a write was unknown for a while");
        }
    }

    /// <returns>False when they can't be compared at this revision.</returns>
    private async Task<bool> CompareCountsAsync(CancellationToken stop)
    {
        if (await _copy.CountAsync(_refused.Count, stop) is not var (there, here))
        {
            return false;
        }

        if (there == here)
        {
            return true;
        }

        var why = string.Create(CultureInfo.InvariantCulture, $"there are {here} rows here, and {there} in etcd");
        throw ++_differences < MostDifferences
            ? new MissedException(why)
            : new EtcdException(ExitCodes.Refused, "others-write", $"{why}: is another client already writing here?");
    }

    private void Refuse(ByteString key, string why)
    {
        if (!_plan.SkipsRefused)
        {
            throw new EtcdException(
                ExitCodes.Refused,
                "refused",
                $"the row '{RowText.Escaped(key.ToStringUtf8())}' can't be written: {why}",
                "--skip-refused names such rows, and continues without them.");
        }

        if (_refused.Add(key))
        {
            _context.Terminal.Error.WriteLine($"The row '{RowText.Escaped(key.ToStringUtf8())}' is left out: {why}");
        }
    }

    private void ShowCopying(long rows)
    {
        _progress.Show(seconds => $"{rows:N0} of {_total:N0} rows, {rows / seconds:N0}/s");
        if (_context.Json && IsTime())
        {
            Say(new EtcdLine("copying", null, rows, _leases.Count, _total));
        }
    }

    private async Task SayEqualAsync(bool isLast)
    {
        var isFirst = !_wasEqual;
        _wasEqual = true;
        if (_context.Json)
        {
            if (isLast || ((isFirst || _copy.Reached != _saidRevision) && IsTime()))
            {
                _saidRevision = _copy.Reached;
                Say(new EtcdLine("equal", _copy.Reached, null, _leases.Count, Refused: _refused.Count > 0
                    ? _refused.Count
                    : null, Ended: isLast ? true : null));
            }

            return;
        }

        if (!isFirst && !isLast)
        {
            return;
        }

        _progress.End();
        var others = _copy.Others > 0 ? $"; {_copy.Others} other rows stay" : "";
        var refused = _refused.Count > 0 ? $"; {_refused.Count} rows were refused" : "";
        await _context.Terminal.Out.WriteLineAsync(string.Create(
            CultureInfo.InvariantCulture, $"Equal at revision {_copy.Reached} of etcd, with {_leases.Count} leases{others}{refused}."));
        await _context.Terminal.Out.FlushAsync();
        await _context.Terminal.Error.WriteLineAsync(isLast
            ? "If no client writes to etcd any more, give its clients the new address now."
            : "Later changes are copied, too. To switch: stop the programs that write to etcd, press Ctrl-C here, and wait until this says 'Equal' again.");
    }

    private bool IsTime()
    {
        if (_saidAt != 0 && _time.GetElapsedTime(_saidAt) < _often)
        {
            return false;
        }

        _saidAt = _time.GetTimestamp();
        return true;
    }

    private void Say(EtcdLine line)
    {
        _context.Terminal.Out.WriteLine(JsonSerializer.Serialize(line, CliJson.Default.EtcdLine));
        _context.Terminal.Out.Flush();
    }
}
