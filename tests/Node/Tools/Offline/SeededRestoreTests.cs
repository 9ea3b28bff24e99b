using System.Collections.Immutable;
using System.Text;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.Node.Platform.Security;
using RaftCluster.StateMachine;
using RaftCluster.Tests.Node.Features.SignIn;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.StateMachine;
using static RaftCluster.Tests.Node.Tools.Offline.AccessWorld;

namespace RaftCluster.Tests.Node.Tools.Offline;

/// <summary>
/// Draws grants, revocations, backups, rollbacks and restores. A revocation is any write after which a caller no longer
/// gets in. After a restore no caller may get in whose revocation a given file has, unless the restored rows descend
/// from a cluster whose administrator has let that caller in again.
/// </summary>
public sealed class SeededRestoreTests
{
    [Theory, InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public Task No_caller_gets_in_whose_revocation_a_given_file_shows(int seed) => RunAsync(seed, restores: 4);

    [Fact, Long]
    public async Task No_revoked_caller_gets_in_with_many_seeds()
    {
        for (var seed = 100; seed < 160; seed++)
        {
            await RunAsync(seed, restores: 10);
        }
    }

    private static async Task RunAsync(int seed, int restores)
    {
        await using var node = await TestNode.LeaderAsync();
        using var world = new AccessWorld();
        await new Story(seed, world, node).RunAsync(restores);
    }

    /// <summary>The number tells it from an equal revocation of another branch.</summary>
    private sealed record Revocation(int Number, long Revision, string Caller);

    /// <param name="Made">The revocations in a history.</param>
    /// <param name="Lifted">Those, of any history, whose callers this one has let in afterwards.</param>
    private sealed record Past(ImmutableList<Revocation> Made, ImmutableHashSet<Revocation> Lifted);

    /// <summary>A file, which is the last of the chain that restores it, and the revocations that it has.</summary>
    private sealed record Backup(string[] Chain, long Revision, Past Past, List<Revocation> Shows);

    private sealed class Line(AccessWorld.Cluster cluster, Past past)
    {
        public AccessWorld.Cluster Cluster => cluster;

        public Past Past { get; set; } = past;

        public Backup? Last { get; set; }
    }

    private sealed class Story(int seed, AccessWorld world, TestNode node)
    {
        private static readonly string[] _names = ["a", "b", "c"];

        private readonly Random _random = new(seed);
        private readonly TestKey _key = new("key");
        private readonly List<Line> _lines = [];
        private readonly List<Backup> _backups = [];
        private readonly List<Revocation> _revocations = [];
        private readonly List<(string Name, string Secret)> _tokens = [("kept", "secret")];
        private AdminTokens _admins = null!;

        public async Task RunAsync(int restores)
        {
            var file = world.NewPath();
            await File.WriteAllTextAsync(file, new string('a', 40), TestContext.Current.CancellationToken);
            _admins = AdminTokens.Open(file, node.Time, NullLogger.Instance);
            var role = new RoleRow([.. _names.Select(PermissionFor)]);
            var eve = Writer with { Right = Right.Monitor, Roles = [new("role", 1)] };
            var first = world
                .Start()
                .Write(
                    Put(SystemTables.Roles, "role", role.ToJson()),
                    Token("eve", eve),
                    Token("kept"),
                    Define("id", $"'rules':[{{'role':'read'}}],'keys':{{'keys':[{_key.Jwk()}]}}")
                );
            _lines.Add(new Line(first, new Past([], [])));
            Assert.Equal(1 + (2 * _names.Length), Admitted(first).Count);
            await SaveAsync(_lines[0]);
            for (var restore = 0; restore < restores; restore++)
            {
                for (var step = _random.Next(8, 20); step > 0; step--)
                {
                    await StepAsync(_lines[^_random.Next(1, Math.Min(3, _lines.Count) + 1)]);
                }

                await RestoreAsync();
            }
        }

        private static KeyPermission PermissionFor(string key) =>
            new(Encoding.UTF8.GetBytes(key), End: null, Reads: true, Writes: false);

        private async Task StepAsync(Line line)
        {
            switch (_random.Next(20))
            {
                case < 5:
                    await SaveAsync(line);
                    break;
                case 5:
                    _lines.Add(new Line(line.Cluster.RolledBack(), line.Past));
                    break;
                case 6 or 7:
                    line.Cluster.Work(compacts: true, writes: _random.Next(1, 4));
                    break;
                default:
                    Change(line);
                    break;
            }
        }

        private void Change(Line line)
        {
            var (cluster, name) = (line.Cluster, _names[_random.Next(_names.Length)]);
            var before = Admitted(cluster);
            _ = _random.Next(8) switch
            {
                0 or 1 => cluster.Write(NewSecret(name)),
                2 => cluster.Write(Revoke(name)),
                3 when cluster.Rows.Row(name, table: SystemTables.Tokens) is not null => cluster.Write(
                    Token(name, cluster.TokenOf(name) with { Limits = new(_random.Next(1, 9), null, null, null) })
                ),
                3 or 4 => cluster.Write(TogglePermission(cluster, name)),
                5 => cluster.Write(ToggleRole(cluster.TokenOf("eve"))),
                6 => cluster.Write(ToggleDenial(cluster, name)),
                _ => cluster
                    .Enable(SystemTables.Tokens, _random.Next(2) == 0 ? "eve" : name)
                    .Enable(SystemTables.Roles, "role")
                    .Enable(SystemTables.Issuers, "id"),
            };

            var after = Admitted(cluster);
            var made = before
                .Except(after)
                .Select((one, at) => new Revocation(_revocations.Count + at, cluster.Revision, one));
            var lifted = _revocations.Where(one => after.Contains(one.Caller) && !before.Contains(one.Caller));
            line.Past = new Past(line.Past.Made.AddRange(made), line.Past.Lifted.Union(lifted));
            _revocations.AddRange(line.Past.Made.Except(_revocations).ToList());
        }

        private Operation NewSecret(string name)
        {
            var secret = $"secret{_tokens.Count}";
            _tokens.Add((name, secret));
            return Token(name, Writer with { Hash = [.. TokenRow.HashOf(secret)] });
        }

        private static Operation ToggleRole(TokenRow eve) =>
            Token("eve", eve with { Roles = eve.Roles.IsEmpty ? [new RoleGrant("role", 1)] : [] });

        private static Operation TogglePermission(AccessWorld.Cluster cluster, string key)
        {
            var (role, one) = (
                RoleRow.Read(cluster.Rows.Row("role", table: SystemTables.Roles)!.Value),
                PermissionFor(key)
            );
            var toggled = role.Permissions.Any(one.HasKeysOf)
                ? role with
                {
                    Permissions = role.Permissions.RemoveAll(one.HasKeysOf),
                }
                : role.With(one);
            return Put(SystemTables.Roles, "role", toggled.ToJson());
        }

        private static Operation ToggleDenial(AccessWorld.Cluster cluster, string subject)
        {
            var row = cluster.Rows.Row("id", table: SystemTables.Issuers)!;
            var denied = Issuer.Read(row).Definition.Deny.ToHashSet();
            denied.SymmetricExceptWith([subject]);
            return Put(
                SystemTables.Issuers,
                "id",
                IssuerRow.WithDenied(row.Value, denied.Order(StringComparer.Ordinal))
            );
        }

        private async Task SaveAsync(Line line)
        {
            long oldest;
            using (var rows = line.Cluster.Rows.Read())
            {
                oldest = rows.OldestRevision;
            }

            var basis = _random.Next(2) == 0 && line.Last?.Revision >= oldest ? line.Last : null;
            world.ListsAccess = _random.Next(5) > 0;
            var file = await line.Cluster.SaveAsync(basis?.Revision);
            var shows = line.Past.Made.Where(one => one.Revision > (basis?.Revision ?? 0)).ToList();
            line.Last = new Backup([.. basis?.Chain ?? [], file], line.Cluster.Revision, line.Past, shows);
            _backups.Add(line.Last);
        }

        /// <summary>Restores some backup, with some of the others beside it.</summary>
        private async Task RestoreAsync()
        {
            var (target, share) = (_backups[_random.Next(_backups.Count)], _random.Next(1, 5));
            var given = _backups.FindAll(one => target.Chain.Contains(one.Chain[^1]) || _random.Next(4) < share);
            var folder = Directory.CreateDirectory(world.NewPath()).FullName;
            given.ForEach(one => File.Copy(one.Chain[^1], Beside(one.Chain[^1])));

            var restored = await world.RestoreAsync(Array.ConvertAll(target.Chain, Beside));

            var admitted = Admitted(restored);
            var shown = given.SelectMany(one => one.Shows).Except(target.Past.Lifted);
            var wrong = shown.Where(one => admitted.Contains(one.Caller)).ToList();
            Assert.True(wrong is [], $"seed {seed}: {string.Join(", ", wrong)} after {restored.Run.Output}");
            Assert.True(admitted.Contains("token kept.secret"), $"seed {seed}: {restored.Run.Output}");
            _lines.Add(new Line(restored, target.Past));

            string Beside(string file) => Path.Combine(folder, Path.GetFileName(file));
        }

        /// <summary>The callers that a node on these rows lets read: tokens, JWTs, and the user of a role.</summary>
        private HashSet<string> Admitted(AccessWorld.Cluster cluster)
        {
            var callers = new Authenticator(_admins, cluster.Rows, node.Services.Gate, node.Time, node.Consensus);
            var jwts = new JwtCallers(new IssuerDirectory(cluster.Rows), node.Consensus);
            var eve = callers.Find(new Credentials("", "eve"))?.AsReader();
            return
            [
                .. from token in _tokens
                where callers.Find(new Credentials("", token.Name)) is not null
                where cluster.TokenOf(token.Name).MatchesSecret(token.Secret)
                select $"token {token.Name}.{token.Secret}",
                .. from key in _names
                where eve is { Right: >= Right.Read } && eve.Covers("kv", Encoding.UTF8.GetBytes(key))
                select $"eve at {key}",
                .. from subject in _names
                let claims = $$"""{"iss":"https://id.example","aud":"app","sub":"{{subject}}","exp":4102444800}"""
                where jwts.Check(_key.Sign(claims)).Caller is not null
                select $"subject {subject}",
            ];
        }
    }
}
