using System.CommandLine;

namespace RaftCluster.Cli;

/// <summary>The help of the program itself, within 80 columns: one screen, or one line a command.</summary>
internal static class Overview
{
    private const string Screen = """
        Commands:
          up, status                Run a cluster on this machine; show its members
          get, put, delete, list    Read and write keys
          add, append, txn          Add to a number or a text; run a transaction
          table, row, index         Define tables and indexes; write and query rows
          import, export            Load and save CSV and JSON; copy a running etcd
          history, undo, compact    List old versions, revert to them, drop them
          watch, subscription       Follow changes; deliver them to workers and webhooks
          lock, elect, lease        Coordinate programs
          member, leader, node      Add and remove members; move the leader; drain
          token, issuer, cert       Manage tokens, JWT sign-in and certificates
          backup                    Save, verify and restore backups
          rolling-restart, upgrade  Restart the nodes in turn; finish an upgrade
          doctor, top, bundle, log  Find out what is wrong, and what to do
          failover, recover         Elect a missing leader; recover from a lost quorum
          context, whoami           Save a cluster's settings; show your permissions
          completion, exit-codes    Set up a shell; list all exit codes
        Options:
          -e, --endpoints <urls>    The nodes (RAFT_ENDPOINTS; default: those of 'up')
          --token-file <file>       Your token (RAFT_TOKEN_FILE; or set RAFT_TOKEN)
          --ca <file>               The CAs of the nodes' certificates (RAFT_CA)
          --json                    Print JSON, for programs
          -h, --help                After a command: its options and examples
        """;

    private const string Ending = """
        Examples:
          raftctl put greeting hello
        Exit codes: 0 done, 1 not found, 2 usage, 3 precondition failed, 4 unavailable,
          5 outcome unknown, 6 rejected, 7 local error, 9 not on every disk yet
        """;

    /// <summary>
    /// The groups, with a summary of each command. A command that no group names is listed after the last group, with
    /// the first sentence of its description.
    /// </summary>
    private static readonly (string Title, (string Name, string Summary)[] Commands)[] _groups =
    [
        (
            "Keys and values",
            [
                ("get", "Print a value"),
                ("put", "Write a value"),
                ("delete", "Remove a key, or all keys with a prefix"),
                ("list", "List keys and their values"),
                ("history", "List the versions of a key, with their times"),
                ("add", "Add to a number"),
                ("append", "Add text to the end of a value"),
                ("txn", "Run several operations as one transaction"),
                ("import", "Load rows from CSV or JSON, or copy a running etcd"),
                ("export", "Write the rows of a table as CSV, JSON or a workbook"),
            ]
        ),
        (
            "Tables and changes",
            [
                ("table", "Create, change, list, share and drop tables"),
                ("row", "Read and write the JSON rows of a table"),
                ("index", "Create, list, verify and drop the indexes of a table"),
                ("conflict", "Show and resolve conflicting versions of rows"),
                ("watch", "Follow changes as they happen"),
                ("subscription", "Deliver changes to consumers and webhooks"),
            ]
        ),
        (
            "Coordination",
            [
                ("lease", "Grant, list, renew and revoke leases"),
                ("lock", "Run a command under a lock; list and release locks"),
                ("elect", "Win an election, then run a command as its leader"),
            ]
        ),
        (
            "The cluster",
            [
                ("up", "Run a cluster on this machine until Ctrl-C"),
                ("context", "Save a cluster's endpoints, CA and token file under a name"),
                ("status", "Show each member's role, lag and disk"),
                ("member", "List, add, promote and remove members"),
                ("placement", "Pause and resume rebalancing of sharded tables"),
                ("leader", "Show the leader, or transfer the leadership"),
                ("failover", "Make a node the leader when there is none"),
                ("node", "Drain a node for maintenance"),
                ("site", "Link clusters that share tables"),
                ("token", "Create, list and revoke tokens"),
                ("issuer", "Let users sign in with JWTs"),
                ("whoami", "Show the permissions of your token"),
                ("device", "List and forget devices that work offline"),
                ("cert", "Create certificates for nodes and clients"),
            ]
        ),
        (
            "Upkeep",
            [
                ("backup", "Save, verify and restore backups"),
                ("undo", "Revert a table or a prefix to an earlier state"),
                ("compact", "Drop old history"),
                ("rolling-restart", "Restart the nodes one after the other"),
                ("upgrade", "Finish an upgrade"),
                ("doctor", "Check every node, and say what to do"),
                ("top", "Show the slowest requests and the busiest keys"),
                ("bundle", "Collect what a bug report needs in one file"),
                ("log", "Read a node's Raft log from its disk"),
                ("recover", "Recover a cluster from a permanent loss of quorum"),
                ("completion", "Print the completion script for a shell"),
                ("exit-codes", "List all exit codes"),
            ]
        ),
    ];

    private const string AllOptions = """
        Options:
          -e, --endpoints <urls>  The nodes (RAFT_ENDPOINTS; default: those of 'up')
          --context <name>        A saved context (RAFT_CONTEXT; default: the current)
          --token-file <file>     Your token file (RAFT_TOKEN_FILE; or set RAFT_TOKEN)
          --ca <file>             The CAs that signed the nodes' certificates (RAFT_CA)
          --cert, --cert-key <file>  Your certificate and key (RAFT_CERT, RAFT_CERT_KEY)
          --session-file <file>   Keeps a session between commands (RAFT_SESSION_FILE)
          --read-from <nodes>     leader, nearest or listed (RAFT_READ_FROM)
          --hedge-writes          Resend slow writes through a load balancer
          --json                  Print JSON, for programs
          --timeout <time>        How long to try, e.g. 500ms or 1m (default: 10s)
          -?, -h, --help          Show help; after a command, its options and examples
          --version               Show the version
        """;

    internal static void Write(Command root, TextWriter output, bool full)
    {
        output.WriteLine(root.Description);
        output.WriteLine("Usage: raftctl COMMAND [options]");
        if (full)
        {
            WriteAll(root, output);
            return;
        }

        output.WriteLine(Screen);
        output.WriteLine(Ending);
        output.WriteLine("'raftctl --help all' adds other options, sites, leaderless tables and devices.");
    }

    private static void WriteAll(Command root, TextWriter output)
    {
        var commands = root.Subcommands.Where(static command => !command.Hidden).ToList();
        var named = _groups.SelectMany(static group => group.Commands).Select(static line => line.Name).ToHashSet();
        output.WriteLine("Commands:");
        foreach (var (title, lines) in _groups)
        {
            output.WriteLine($" {title}");
            foreach (var (name, summary) in lines.Where(line => commands.Exists(command => command.Name == line.Name)))
            {
                output.WriteLine($"  {name, -15}  {summary}");
            }
        }

        foreach (var command in commands.Where(command => !named.Contains(command.Name)))
        {
            output.WriteLine($"  {command.Name, -15}  {FirstSentence(command.Description)}");
        }

        output.WriteLine(AllOptions);
        output.WriteLine(Ending);
    }

    /// <summary>Returns the first sentence of a description, for lists of commands.</summary>
    internal static string FirstSentence(string? description)
    {
        var paragraph = (description ?? "").Split("\n\n")[0].Replace('\n', ' ');
        return paragraph.IndexOf(". ", StringComparison.Ordinal) is >= 0 and var end
            ? paragraph[..(end + 1)]
            : paragraph;
    }
}
