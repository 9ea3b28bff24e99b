using System.CommandLine;
using RaftCluster.Client;

namespace RaftCluster.Cli;

/// <summary>The options by which a put makes its row expire.</summary>
internal sealed class ExpiryOptionsOf
{
    private readonly Option<TimeSpan?> _ttl;

    private readonly Option<long?> _lease = new("--lease")
    {
        Description = "Attaches the row to this lease. The row is deleted when the lease ends.",
        HelpName = "id",
    };

    /// <summary>Takes the command's own <c>--ttl</c>, because only in a table can that be <c>never</c>.</summary>
    internal ExpiryOptionsOf(Command command, Option<TimeSpan?> ttl)
    {
        _ttl = ttl;
        command.Add(_ttl);
        command.Add(_lease);
        command.Validators.Add(result =>
        {
            if (result.GetResult(_ttl) is not null && result.GetResult(_lease) is not null)
            {
                result.AddError("--ttl and --lease can't be used together.");
            }
        });
    }

    internal WriteOptions ApplyTo(WriteOptions write, ParseResult parsed) =>
        write with
        {
            TimeToLive = parsed.GetValue(_ttl),
            Lease = parsed.GetValue(_lease),
        };
}
