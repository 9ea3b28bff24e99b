/* tests/Models/run numbers the mutants. The verifier reads the number as it starts, so it is compiled only once. */
hidden byte mutant;
#define MUTANT(number) (mutant == number)
#define CHOOSE_MUTANT c_code { mutant = atoi(getenv("MUTANT")); }
