"""The API server's validation and admission rules."""
