using RaftCluster.Cli;

using var signals = new Signals();
var terminal = Terminal.OfProcess(signals);
try
{
    // A hidden mode, in which raftctl stops the command of a 'lock' or 'elect' whose own raftctl has died.
    if (args is [Watchdog.Word, .. var watchdogArguments])
    {
        return await Watchdog.StopAsync(watchdogArguments, terminal.Time);
    }

    // Reject arguments that are not valid UTF-8, which the runtime would silently alter.
    if (CommandWords.Validate(args, () => File.ReadAllBytes("/proc/self/cmdline")) is { } error)
    {
        await terminal.Error.WriteLineAsync($"raftctl: {error}");
        return ExitCodes.Usage;
    }

    return await Raftctl.RunAsync(args, terminal, signals.Stop);
}
catch (Exception error)
{
    await terminal.Error.WriteLineAsync($"raftctl: a bug in raftctl, please report it: {error}");
    return ExitCodes.Internal;
}
