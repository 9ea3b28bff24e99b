using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>
/// Records a command's writes, so that a failed step does not report <c>not-applied</c> after an earlier step has
/// taken effect.
/// </summary>
internal sealed class EarlierSteps
{
    private volatile bool _areApplied;
    private volatile bool _areInDoubt;

    /// <summary>The value for <see cref="RaftClusterOptions.OnWrite"/>.</summary>
    internal void Record(string operation, Outcome outcome)
    {
        // These leave nothing behind that the user must know of.
        if (operation is "lease.keep-alive" or "lock.acquire" or "table.compare" or "issuer.refresh")
        {
            return;
        }

        if (outcome is Outcome.Applied)
        {
            _areApplied = true;
        }
        else
        {
            _areInDoubt = true;
        }
    }

    /// <summary>Turns the failure of a step into that of the command.</summary>
    internal Failure Correct(Failure failure)
    {
        if (failure.Outcome is Outcome.Applied or Outcome.Unknown || !(_areApplied || _areInDoubt))
        {
            return failure;
        }

        var note = $"An earlier step of this command {(_areApplied ? "has" : "may have")} taken effect.";
        return failure with
        {
            // The codes 3 and 4 promise that nothing changed, except in the commands that give them another meaning.
            ExitCode = failure switch
            {
                { Code: "restart-stopped" or "issuer-unavailable" } => failure.ExitCode,
                { ExitCode: ExitCodes.Unavailable } => ExitCodes.OutcomeUnknown,
                { ExitCode: ExitCodes.PreconditionFailed } => ExitCodes.Rejected,
                _ => failure.ExitCode,
            },
            Hint = failure.Hint is null ? note : $"{note}\n{failure.Hint}",
            Outcome = Outcome.Unknown,
            IsPartlyApplied = _areApplied,
        };
    }
}
